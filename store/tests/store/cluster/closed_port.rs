//! A leader whose peer port is closed to its followers, while its own connections to them work.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, MemberRemoveRequest, PutRequest, RangeRequest,
};

use crate::harness::{Cluster, PATIENCE};

/// Long enough that a busy machine causes no election, which would hide the fault.
pub const ELECTION_TIMEOUT: Duration = Duration::from_secs(3);

#[test]
fn all_members_serve_while_the_leaders_peer_port_is_closed() {
    let mut cluster = Cluster::start_linked(3, |config| config.election_timeout = ELECTION_TIMEOUT);
    let leader = cluster.leader();
    cluster.link(leader).cut();
    cluster.block_on(all_serve);

    // A follower that starts meanwhile has never reached the leader.
    let follower = (leader + 1) % 3;
    cluster.kill_and_restart(follower);
    cluster.block_on(all_serve);
    assert_eq!(cluster.leader(), leader);

    cluster.link(leader).heal();
    cluster.block_on(all_serve);
}

#[test]
fn a_follower_learns_through_the_tunnel_that_it_was_removed() {
    let cluster = Cluster::start_linked(3, |config| config.election_timeout = ELECTION_TIMEOUT);
    let leader = cluster.leader();
    cluster.link(leader).cut();
    cluster.block_on(async |cluster| {
        let follower = (leader + 1) % 3;
        cluster.put_patiently(follower, "awake").await;
        let request = MemberRemoveRequest { id: cluster.id_of(follower).await };
        let answer = cluster.members(follower).member_remove(request).await.unwrap();
        assert_eq!(answer.into_inner().members.len(), 2);
    });
}

pub async fn all_serve(cluster: &Cluster) {
    for member in 0..3 {
        cluster.put_patiently(member, "awake").await;
        // Larger than the buffers of a tunnel.
        let value = member.to_string().repeat(300_000);
        cluster.put(member, "key", &value).await.unwrap();
        assert!(cluster.get((member + 1) % 3, "key", false).await.unwrap() == Some(value));

        let mut leases = cluster.leases(member);
        let id = leases.lease_grant(LeaseGrantRequest { ttl: 600, id: 0 }).await.unwrap().into_inner().id;
        let renewals = leases.lease_keep_alive(futures::stream::iter([LeaseKeepAliveRequest { id }])).await;
        assert_eq!(renewals.unwrap().into_inner().message().await.unwrap().unwrap().ttl, 600);
    }
}

/// Each key is written once, so a version of 2 is a write that was applied twice.
#[test]
fn no_write_is_applied_twice_while_the_port_opens_and_closes() {
    let cluster = Cluster::start_linked(3, |config| config.election_timeout = ELECTION_TIMEOUT);
    let leader = cluster.leader();
    cluster.block_on(async |cluster| {
        let mut acknowledged = 0;
        for round in 0..6 {
            let write = async |number: usize| {
                let put = PutRequest { key: format!("once/{round}/{number}").into(), ..Default::default() };
                cluster.kv((leader + 1 + number % 2) % 3).put(put).await.is_ok()
            };
            let writes = futures::future::join_all((0..50).map(write));
            let change = async {
                write(50).await;
                if round % 2 == 0 { cluster.link(leader).cut() } else { cluster.link(leader).heal() }
            };
            acknowledged += tokio::join!(writes, change).0.into_iter().filter(|is_ok| *is_ok).count();
            cluster.put_within((leader + 1) % 3, "k", "", PATIENCE).await;
        }
        let all = RangeRequest { key: "once/".into(), range_end: "once0".into(), ..Default::default() };
        let kvs = cluster.kv(leader).range(all).await.unwrap().into_inner().kvs;
        assert!(acknowledged > 0 && kvs.len() >= acknowledged, "{} of {acknowledged} writes", kvs.len());
        assert!(kvs.iter().all(|kv| kv.version == 1), "{kvs:?}");
    });
}
