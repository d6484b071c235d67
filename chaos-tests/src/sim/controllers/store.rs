//! The store without raft: guarded transactions go straight to its applier, and its watch hub reports what they changed.

use std::sync::Arc;

use anyhow::Result;
use balsa_store::apply::{AppliedPosition, Applier, ApplyOptions};
use balsa_store::backend::MemoryBackend;
use balsa_store::watch::{StreamOptions, WatchStream};
use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::compare::{CompareTarget, TargetUnion};
use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::mvccpb::Event;
use balsa_wire::store::{Command, CommandBatch, command::Op};
use bytes::Bytes;
use futures::FutureExt;

pub struct Store {
    applier: Applier,
    watch: WatchStream,
}

impl Store {
    pub fn open() -> Result<Self> {
        let (applier, _, hub, _) = Applier::open(Arc::new(MemoryBackend::new()), ApplyOptions::default())?;
        let mut watch = hub.stream(StreamOptions::default());
        let zero = Bytes::from_static(b"\0");
        let all = pb::WatchCreateRequest {
            key: zero.clone(),
            range_end: zero,
            prev_kv: true,
            ..Default::default()
        };
        watch.handle(pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(all)) });
        Ok(Self { applier, watch })
    }

    /// Puts `value`, or deletes the key without one, if the key is at `mod_revision` (0: absent). `None` if it is not.
    pub fn write(&mut self, key: &str, mod_revision: i64, value: Option<Bytes>) -> Option<Event> {
        let key = Bytes::from(key.to_owned());
        let guard = pb::Compare {
            key: key.clone(),
            target: CompareTarget::Mod.into(),
            target_union: Some(TargetUnion::ModRevision(mod_revision)),
            ..Default::default()
        };
        let request = Some(match value {
            Some(value) => Request::RequestPut(pb::PutRequest { key, value, ..Default::default() }),
            None => Request::RequestDeleteRange(pb::DeleteRangeRequest { key, ..Default::default() }),
        });
        let txn = pb::TxnRequest {
            compare: vec![guard],
            success: vec![pb::RequestOp { request }],
            failure: Vec::new(),
        };
        let commands = vec![Command { op: Some(Op::Txn(txn)), ..Default::default() }];
        let position = AppliedPosition {
            log_index: self.applier.applied_index() + 1,
            log_id: Bytes::new(),
            membership: None,
        };
        self.applier
            .apply(&[(position, CommandBatch { commands, ..Default::default() })])
            .expect("memory does not fail");
        std::iter::from_fn(|| self.watch.next().now_or_never()).find_map(|mut response| response.events.pop())
    }
}
