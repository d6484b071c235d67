//! An etcd in memory for tests: keys with revisions, guarded transactions, and watches of everything.
//!
//! It does what this server asks of an etcd and refuses the rest.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::compare::TargetUnion;
use balsa_wire::etcd::etcdserverpb::kv_server::{Kv, KvServer};
use balsa_wire::etcd::etcdserverpb::maintenance_server::{Maintenance, MaintenanceServer};
use balsa_wire::etcd::etcdserverpb::request_op::Request as Op;
use balsa_wire::etcd::etcdserverpb::response_op::Response as Answer;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::etcdserverpb::watch_server::{Watch, WatchServer};
use balsa_wire::etcd::mvccpb::event::EventType;
use balsa_wire::etcd::mvccpb::{Event, KeyValue};
use balsa_wire::store::batch_server::{Batch, BatchServer};
use balsa_wire::store::{TxnResult, TxnsRequest, TxnsResponse};
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use super::{EtcdConfig, Store};

#[derive(Clone)]
pub(crate) struct FakeEtcd {
    /// All events ever, in order.
    history: Arc<Mutex<Vec<Event>>>,
    revision: watch::Sender<i64>,
}

pub(super) type Reply<T> = Result<Response<T>, Status>;

pub(super) fn refuse<T>() -> Reply<T> {
    Err(Status::unimplemented("not asked for here"))
}

impl FakeEtcd {
    /// A store on it; each call makes another client.
    pub async fn start() -> impl Fn() -> Store {
        Self::counting_batches(None).await
    }

    /// With a list for their sizes, it serves batches as Balsa's store does.
    pub async fn counting_batches(sizes: Option<Arc<Mutex<Vec<usize>>>>) -> impl Fn() -> Store {
        let fake = FakeEtcd { history: Arc::default(), revision: watch::channel(1).0 };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let server = Server::builder()
            .add_service(KvServer::new(fake.clone()))
            .add_service(MaintenanceServer::new(fake.clone()))
            .add_optional_service(sizes.map(|sizes| BatchServer::new(Batches(fake.clone(), sizes))))
            .add_service(WatchServer::new(fake));
        tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        let config =
            EtcdConfig { servers: vec![format!("http://{address}")], prefix: "/registry".into(), tls: None };
        move || Store::connect(&config).expect("a good address")
    }

    fn header(&self) -> Option<pb::ResponseHeader> {
        Some(pb::ResponseHeader { revision: *self.revision.borrow(), ..Default::default() })
    }
}

struct Batches(FakeEtcd, Arc<Mutex<Vec<usize>>>);

#[tonic::async_trait]
impl Batch for Batches {
    async fn txns(&self, request: Request<TxnsRequest>) -> Reply<TxnsResponse> {
        let mut results = Vec::new();
        for txn in request.into_inner().txns {
            let response = self.0.txn(Request::new(txn.request.unwrap_or_default())).await?.into_inner();
            results.push(TxnResult { response: Some(response), ..Default::default() });
        }
        self.1.lock().push(results.len());
        Ok(Response::new(TxnsResponse { results }))
    }
}

/// The keys right after a revision; 0 is now.
fn keys(history: &[Event], revision: i64) -> BTreeMap<Bytes, KeyValue> {
    let mut keys = BTreeMap::new();
    let seen = history.iter().filter_map(|event| event.kv.as_ref().map(|kv| (event.r#type(), kv)));
    for (kind, kv) in seen.take_while(|(_, kv)| revision == 0 || kv.mod_revision <= revision) {
        match kind {
            EventType::Put => drop(keys.insert(kv.key.clone(), kv.clone())),
            EventType::Delete => drop(keys.remove(&kv.key)),
        }
    }
    keys
}

fn range(keys: &BTreeMap<Bytes, KeyValue>, request: &pb::RangeRequest) -> pb::RangeResponse {
    let is_asked = |key: &Bytes| match request.range_end.is_empty() {
        true => *key == request.key,
        false => *key >= request.key && *key < request.range_end,
    };
    let kvs: Vec<KeyValue> = keys.values().filter(|kv| is_asked(&kv.key)).cloned().collect();
    pb::RangeResponse { count: kvs.len() as i64, kvs, ..Default::default() }
}

#[tonic::async_trait]
impl Kv for FakeEtcd {
    type RangeStreamStream = tokio_stream::Pending<Result<pb::RangeStreamResponse, Status>>;

    async fn range(&self, request: Request<pb::RangeRequest>) -> Reply<pb::RangeResponse> {
        let request = request.into_inner();
        let history = self.history.lock();
        let found = range(&keys(&history, request.revision), &request);
        Ok(Response::new(pb::RangeResponse { header: self.header(), ..found }))
    }

    async fn txn(&self, request: Request<pb::TxnRequest>) -> Reply<pb::TxnResponse> {
        let request = request.into_inner();
        let mut history = self.history.lock();
        let before = keys(&history, 0);
        let succeeded = request.compare.iter().all(|compare| {
            let revision = before.get(&compare.key).map_or(0, |kv| kv.mod_revision);
            compare.target_union == Some(TargetUnion::ModRevision(revision))
        });
        let next = *self.revision.borrow() + 1;
        let mut responses = Vec::new();
        let mut events = Vec::new();
        for op in if succeeded { request.success } else { request.failure } {
            let mut change = |kind: EventType, key: Bytes, value: Bytes| {
                let kv = KeyValue { key, value, mod_revision: next, ..Default::default() };
                events.push(Event { r#type: kind as i32, kv: Some(kv), ..Default::default() });
            };
            let response = match op.request {
                Some(Op::RequestRange(asked)) => Some(Answer::ResponseRange(range(&before, &asked))),
                Some(Op::RequestPut(put)) => {
                    change(EventType::Put, put.key, put.value);
                    None
                }
                Some(Op::RequestDeleteRange(delete)) => {
                    change(EventType::Delete, delete.key, Bytes::new());
                    None
                }
                _ => return refuse(),
            };
            responses.push(pb::ResponseOp { response });
        }
        if !events.is_empty() {
            history.append(&mut events);
            self.revision.send_replace(next);
        }
        Ok(Response::new(pb::TxnResponse { header: self.header(), succeeded, responses }))
    }

    async fn range_stream(&self, _: Request<pb::RangeRequest>) -> Reply<Self::RangeStreamStream> {
        refuse()
    }
    async fn put(&self, _: Request<pb::PutRequest>) -> Reply<pb::PutResponse> {
        refuse()
    }
    async fn delete_range(&self, _: Request<pb::DeleteRangeRequest>) -> Reply<pb::DeleteRangeResponse> {
        refuse()
    }
    async fn compact(&self, _: Request<pb::CompactionRequest>) -> Reply<pb::CompactionResponse> {
        refuse()
    }
}

#[tonic::async_trait]
impl Watch for FakeEtcd {
    type WatchStream = ReceiverStream<Result<pb::WatchResponse, Status>>;

    async fn watch(&self, request: Request<Streaming<pb::WatchRequest>>) -> Reply<Self::WatchStream> {
        let (answers, stream) = mpsc::channel(16);
        tokio::spawn(self.clone().follow(request.into_inner(), answers));
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

impl FakeEtcd {
    /// Until one side ends. Progress is told after all events up to it.
    async fn follow(
        self,
        mut requests: Streaming<pb::WatchRequest>,
        answers: mpsc::Sender<Result<pb::WatchResponse, Status>>,
    ) {
        let mut revisions = self.revision.subscribe();
        let mut next = i64::MAX;
        loop {
            let mut told = None;
            tokio::select! {
                request = requests.message() => match request {
                    Ok(Some(pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) })) => {
                        next = create.start_revision;
                        told = Some(pb::WatchResponse { created: true, ..Default::default() });
                    }
                    Ok(Some(_)) => told = Some(pb::WatchResponse::default()),
                    _ => return,
                },
                changed = revisions.changed() => if changed.is_err() { return },
            }
            let (header, events) = {
                let history = self.history.lock();
                let is_new = |event: &&Event| event.kv.as_ref().is_some_and(|kv| kv.mod_revision >= next);
                (self.header(), history.iter().filter(is_new).cloned().collect::<Vec<_>>())
            };
            if let Some(last) = events.last().and_then(|event| event.kv.as_ref()) {
                next = last.mod_revision + 1;
            }
            let news = (!events.is_empty()).then(|| pb::WatchResponse { events, ..Default::default() });
            for answer in news.into_iter().chain(told) {
                if answers.send(Ok(pb::WatchResponse { header, ..answer })).await.is_err() {
                    return;
                }
            }
        }
    }
}

#[tonic::async_trait]
impl Maintenance for FakeEtcd {
    type SnapshotStream = tokio_stream::Pending<Result<pb::SnapshotResponse, Status>>;

    async fn status(&self, _: Request<pb::StatusRequest>) -> Reply<pb::StatusResponse> {
        Ok(Response::new(pb::StatusResponse { version: "3.6.0".into(), ..Default::default() }))
    }
    async fn alarm(&self, _: Request<pb::AlarmRequest>) -> Reply<pb::AlarmResponse> {
        refuse()
    }
    async fn defragment(&self, _: Request<pb::DefragmentRequest>) -> Reply<pb::DefragmentResponse> {
        refuse()
    }
    async fn hash(&self, _: Request<pb::HashRequest>) -> Reply<pb::HashResponse> {
        refuse()
    }
    async fn hash_kv(&self, _: Request<pb::HashKvRequest>) -> Reply<pb::HashKvResponse> {
        refuse()
    }
    async fn snapshot(&self, _: Request<pb::SnapshotRequest>) -> Reply<Self::SnapshotStream> {
        refuse()
    }
    async fn move_leader(&self, _: Request<pb::MoveLeaderRequest>) -> Reply<pb::MoveLeaderResponse> {
        refuse()
    }
    async fn downgrade(&self, _: Request<pb::DowngradeRequest>) -> Reply<pb::DowngradeResponse> {
        refuse()
    }
}
