//! Two full members and a witness: no acknowledged write is lost with either full member, and the witness serves no client.

use balsa_store::Error;
use balsa_wire::etcd::etcdserverpb as pb;

use crate::harness::{Cluster, PATIENCE, eventually};

const WITNESS: usize = 2;

fn start(snapshot_count: u64) -> Cluster {
    Cluster::start(3, |config| {
        config.witness = config.name == "m2";
        config.snapshot_count = snapshot_count;
    })
}

async fn expect_key(cluster: &Cluster, member: usize, key: &str) {
    let read = async || cluster.get(member, key, false).await.is_ok_and(|value| value.is_some());
    eventually(&format!("m{member} has {key}"), PATIENCE, read).await;
}

/// The full members take turns and never run together, so every write reaches the other one through the witness.
fn take_turns(cluster: &mut Cluster) {
    let mut acknowledged = Vec::new();
    cluster.elect(1);
    cluster.kill(1);
    for (writer, stale) in [(0, 1), (1, 0)] {
        cluster.block_on(async |cluster| {
            for key in (0..40).map(|n| format!("m{writer}/{n}")) {
                cluster.put_patiently(writer, &key).await;
                acknowledged.push(key);
            }
        });
        cluster.kill(writer);
        // The witness must have the writes on its disk.
        cluster.kill(WITNESS);
        cluster.restart_both(stale, WITNESS).unwrap();
        cluster.block_on(async |cluster| {
            eventually("the witness hands leadership on", PATIENCE, async || cluster.leads(stale).await)
                .await;
            for key in &acknowledged {
                expect_key(cluster, stale, key).await;
            }
        });
    }
}

#[test]
fn a_stale_member_catches_up_from_the_witnesss_log() {
    take_turns(&mut start(10_000));
}

#[test]
fn a_stale_member_catches_up_from_the_witnesss_state() {
    let mut cluster = start(5);
    take_turns(&mut cluster);
    assert!(cluster.block_on(async |cluster| cluster.snapshots_received(0).await) > 0);
}

#[test]
fn a_witness_reports_its_status_and_refuses_clients() {
    let cluster = start(10_000);
    let target_id = cluster.config(WITNESS).own_id();
    cluster.block_on(async |cluster| {
        cluster.put_patiently(0, "k").await;
        let watch = futures::stream::empty();
        for refused in [
            cluster.put(WITNESS, "k", "x").await.unwrap_err(),
            cluster.get(WITNESS, "k", true).await.unwrap_err(),
            cluster.watches(WITNESS).watch(watch).await.unwrap_err(),
            cluster.maintenance(WITNESS).snapshot(pb::SnapshotRequest {}).await.unwrap_err(),
        ] {
            assert_eq!(refused.message(), Error::NotSupportedForWitness.text());
        }
        let refused = cluster.maintenance(0).move_leader(pb::MoveLeaderRequest { target_id }).await;
        assert_eq!(refused.unwrap_err().message(), Error::WitnessTransferee.text());

        assert!(cluster.page(WITNESS, "/metrics").await.contains("etcd_server_has_leader"));
        eventually("ready", PATIENCE, async || cluster.page(WITNESS, "/readyz").await == "ok\n").await;
        assert_eq!(cluster.overview(WITNESS).await.members.len(), 3);
        eventually("the leader reports that the witness has caught up", PATIENCE, async || {
            let seen = [cluster.overview(0).await.members, cluster.overview(1).await.members].concat();
            seen.iter()
                .any(|member| member.is_witness && member.name == "m2" && member.lag_entries == Some(0))
        })
        .await;
    });
}

#[test]
fn a_witness_is_not_left_alone_and_can_become_a_full_member() {
    let mut cluster = Cluster::start(2, |config| config.witness = config.name == "m1");
    cluster.block_on(async |cluster| {
        cluster.put_patiently(0, "k").await;
        let request = pb::MemberRemoveRequest { id: cluster.config(0).own_id() };
        eventually("the removal is refused", PATIENCE, async || {
            let refused = cluster.members(0).member_remove(request).await.unwrap_err();
            refused.message() == Error::OnlyWitnessesLeft.text()
        })
        .await;
    });
    cluster.kill(0);
    cluster.kill(1);
    cluster.restart_with(1, |config| (config.witness, config.force_new_cluster) = (false, true)).unwrap();
    cluster.block_on(async |cluster| expect_key(cluster, 1, "k").await);
}
