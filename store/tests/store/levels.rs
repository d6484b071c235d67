//! Levels: what a program does that meets a cluster which has gone beyond it, and what the leader decides for members with other
//! flags.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use balsa_store::apply::{AppliedPosition, Applier, ApplyOptions, Reply};
use balsa_store::auth::Caller;
use balsa_store::backend::{Backend, Column, MemoryBackend, RocksBackend, WriteBatch};
use balsa_store::cluster::level::LEVEL;
use balsa_store::consensus::peers::{CLUSTER_ID_KEY, TARGET_KEY};
use balsa_store::membership::level_hold;
use balsa_wire::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseTimeToLiveRequest, MoveLeaderRequest, PutRequest,
};
use balsa_wire::store::command::Op;
use balsa_wire::store::peer_client::PeerClient;
use balsa_wire::store::snapshot_part::Part;
use balsa_wire::store::{CommandBatch, SnapshotHeader, SnapshotPart};
use tonic::Request;
use tonic::transport::Endpoint;

use crate::harness::{Cluster, PATIENCE, eventually, start_error};

const SENTENCE: &str = "all members were upgraded to a newer Balsa";

/// Applies one entry after the other to a state of its own.
struct Member {
    applier: Applier,
    backend: Arc<dyn Backend>,
    index: u64,
}

impl Member {
    fn new(min_lease_ttl_seconds: i64) -> Member {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let options = ApplyOptions { min_lease_ttl_seconds };
        let (applier, ..) = Applier::open(backend.clone(), options).expect("opens");
        Member { applier, backend, index: 0 }
    }

    fn apply(&mut self, level: u32, op: Op) -> Result<Reply, String> {
        self.index += 1;
        let at = AppliedPosition { log_index: self.index, log_id: "x".into(), membership: None };
        let batch = CommandBatch { commands: vec![Caller::Server.command(0, op)], level };
        let mut replies = self.applier.apply(&[(at, batch)]).map_err(|error| error.to_string())?;
        replies.remove(0).remove(0).map_err(|error| error.to_string())
    }

    fn granted_seconds(&mut self, level: u32, ttl: i64) -> i64 {
        let id = i64::try_from(self.index).expect("small") + 1;
        match self.apply(level, Op::LeaseGrant(LeaseGrantRequest { id, ttl })) {
            Ok(Reply::LeaseGrant(granted)) => granted.ttl,
            other => panic!("{other:?}"),
        }
    }
}

fn put() -> Op {
    Op::Put(PutRequest { key: "k".into(), ..Default::default() })
}

#[test]
fn the_shortest_lease_is_the_leaders_decision() {
    let mut members = [Member::new(2), Member::new(8)];
    // As the version did that wrote the entry.
    assert_eq!(members.each_mut().map(|member| member.granted_seconds(0, 5)), [5, 8]);
    // 5 is what the leader wrote into the command.
    assert_eq!(members.each_mut().map(|member| member.granted_seconds(1, 5)), [5, 5]);
    // Of a new leader that had not applied the one before: the level in force counts.
    assert_eq!(members.each_mut().map(|member| member.granted_seconds(0, 5)), [5, 5]);
}

/// Whoever leads later tells clients the same.
#[test]
fn members_with_other_election_timeouts_store_the_same_lease() {
    let cluster = Cluster::start(3, |config| {
        config.election_timeout = Duration::from_secs(if config.name == "m0" { 1 } else { 4 });
    });
    let first = cluster.leader();
    let granted = cluster.block_on(async |cluster| {
        let request = LeaseGrantRequest { id: 7, ttl: 1 };
        cluster.leases(first).lease_grant(request).await.unwrap().into_inner().ttl
    });
    for member in 0..3 {
        let target_id = cluster.config(member).own_id();
        let leader = cluster.leader();
        cluster.block_on(async |cluster| {
            if leader != member {
                let request = MoveLeaderRequest { target_id };
                cluster.maintenance(leader).move_leader(request).await.unwrap();
            }
            let request = LeaseTimeToLiveRequest { id: 7, keys: false };
            let lease = cluster.leases(member).lease_time_to_live(request).await.unwrap().into_inner();
            assert_eq!(lease.granted_ttl, granted, "as m{member} has it");
        });
    }
}

#[test]
fn a_batch_of_a_newer_program_is_not_skipped() {
    let mut member = Member::new(2);
    member.apply(LEVEL, put()).expect("is of this program");
    let error = member.apply(LEVEL + 1, put()).expect_err("is of a newer one");
    assert!(error.contains(SENTENCE), "{error}");
}

#[test]
fn a_level_in_force_stays_through_a_restart() {
    let mut member = Member::new(2);
    member.apply(1, put()).expect("applies");
    let level = |backend: &dyn Backend| backend.get(Column::Meta, b"level").expect("reads");
    assert_eq!(level(&*member.backend), Some(1i64.to_be_bytes().to_vec().into()));
    member.apply(0, put()).expect("applies");
    assert_eq!(level(&*member.backend), Some(1i64.to_be_bytes().to_vec().into()));
}

#[test]
fn a_directory_of_a_newer_program_is_refused() {
    let mut cluster = Cluster::start(1, |_| {});
    cluster.kill(0);
    let config = cluster.config(0);
    raise(&config.data_dir.join("member/state"));
    let error = start_error(config).to_string();
    assert!(error.contains(SENTENCE), "{error}");
}

fn raise(state: &Path) {
    let state = RocksBackend::open(state, None).unwrap();
    let mut batch = WriteBatch::default();
    batch.put(Column::Meta, &b"level"[..], i64::from(LEVEL + 1).to_be_bytes().to_vec());
    state.write(&batch).unwrap();
}

/// The state of a newer program must not become that of this one.
#[test]
fn a_snapshot_of_a_newer_program_ends_the_member() {
    let mut cluster = Cluster::start(1, |_| {});
    let config = cluster.config(0);
    cluster.block_on(async |_| {
        let url = config.listen_peer_urls[0].to_string();
        let mut peer = PeerClient::new(Endpoint::from_shared(url).unwrap().connect_lazy());
        let header = SnapshotHeader { level: LEVEL + 1, ..Default::default() };
        let part = SnapshotPart { part: Some(Part::Header(header)) };
        let mut request = Request::new(futures::stream::iter([part]));
        request.metadata_mut().insert(CLUSTER_ID_KEY, config.cluster_id().into());
        request.metadata_mut().insert(TARGET_KEY, config.own_id().into());
        let refused = peer.install_snapshot(request).await.unwrap_err();
        assert!(refused.message().contains(SENTENCE), "{refused}");
    });
    let error = cluster.ended(0).unwrap_err();
    assert!(error.contains(SENTENCE), "{error}");
}

#[test]
fn one_follower_holds_the_level_until_it_is_released() {
    let cluster = Cluster::prepared(2, |config| {
        if config.name == "m1" {
            std::fs::create_dir_all(&config.data_dir).unwrap();
            level_hold::hold(&config.data_dir).unwrap();
        }
    });
    cluster.elect(0);
    cluster.block_on(async |cluster| {
        // Without the hold this write would raise the level.
        cluster.put_patiently(1, "k").await;
        let held = cluster.overview(1).await;
        assert_eq!((held.cluster_level, held.program_level, held.holds_level), (0, LEVEL, true));
        level_hold::release(&cluster.config(1).data_dir).unwrap();
        eventually("the level rises", PATIENCE, async || cluster.overview(0).await.cluster_level == LEVEL)
            .await;
    });
}
