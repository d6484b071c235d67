//! A member whose peer address has changed gets back with `--advertise-peer-urls`, also where the majority depends on it.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::MemberListRequest;

use crate::harness::{Cluster, local_url};

/// Starts the dead member 0 on another port.
fn come_back_elsewhere(cluster: &mut Cluster, asked: usize) {
    let url = local_url();
    let started = cluster.restart_with(0, |config| {
        config.listen_peer_urls = vec![url.clone()];
        config.advertise_peer_urls = vec![url.clone()];
    });
    started.unwrap();
    cluster.block_on(async |cluster| {
        cluster.put_patiently(asked, "after").await;
        let listed = cluster.members(asked).member_list(MemberListRequest { linearizable: false }).await;
        let members = listed.unwrap().into_inner().members;
        assert_eq!(members.iter().find(|member| member.name == "m0").unwrap().peer_ur_ls, [url.to_string()]);
    });
}

#[test]
fn alone_or_among_three() {
    for count in [1, 3] {
        let mut cluster = Cluster::start(count, |_| {});
        cluster.kill(0);
        come_back_elsewhere(&mut cluster, count - 1);
    }
}

/// The member that moved cannot win an election, and the only other one does not know where it is.
#[test]
fn with_the_shorter_log_of_the_two_that_run() {
    let mut cluster = Cluster::start(3, |_| {});
    cluster.kill(0);
    cluster.block_on(async |cluster| cluster.put_patiently(1, "missed").await);
    cluster.kill(2);
    come_back_elsewhere(&mut cluster, 1);
}

#[test]
fn as_leader_or_follower_of_two() {
    let mut cluster = Cluster::start(2, |_| {});
    for leader in [0, 1] {
        cluster.elect(leader);
        cluster.kill(0);
        come_back_elsewhere(&mut cluster, 1);
    }
}

/// A learner never stands for election, so it has to call the voters for another reason.
#[test]
fn as_a_learner() {
    let mut cluster = Cluster::start(1, |_| {});
    let (before, after) = (local_url(), local_url());
    cluster.block_on(async |cluster| cluster.add_member(0, &before, true).await.unwrap());
    let learner = cluster.join("m1", &before, |_| {});
    cluster.ready(learner).unwrap();
    cluster.kill(learner);
    cluster.start_with(learner, |config| {
        config.listen_peer_urls = vec![after.clone()];
        config.advertise_peer_urls = vec![after.clone()];
    });
    cluster.block_on(async |cluster| {
        cluster.put_patiently(0, "after").await;
        cluster.wait_for_value(learner, "after", "x", Duration::from_secs(10)).await;
    });
}
