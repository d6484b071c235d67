//! Aims faults at control planes `m1 …`, of which m1 leads, and at the worker `w1`. Zone a has m1 and w1.

use super::*;

fn fleet(members: u8) -> Fleet {
    let names = Vec::from_iter((1..=members).map(|number| format!("m{number}")));
    let voter = |name: &String| Voter {
        name: name.clone(),
        id: 0,
        url: Some(String::new()),
        is_leader: name == "m1",
        is_up: true,
    };
    let machine = |name: String| Machine {
        labels: [("topology.kubernetes.io/zone".into(), if name.ends_with('1') { "a" } else { "b" }.into())]
            .into(),
        has_node: true,
        has_api_server: name != "w1",
        name,
        ..Machine::default()
    };
    Fleet {
        voters: names.iter().map(voter).collect(),
        machines: names.into_iter().chain(["w1".into()]).map(machine).collect(),
    }
}

/// Each fault is in force when the next begins.
fn check(fleet: &Fleet, faults: &[&str], expected: &str) {
    let mut cuts = Vec::new();
    let last = faults.iter().try_fold(String::new(), |_, text| {
        let blow = fleet.aim(&Fault::parse(&serde_saphyr::from_str(&format!("{{{text}}}"))?)?, 1, &cuts)?;
        cuts.extend(blow.cuts);
        anyhow::Ok(format!("{}; {} tasks", blow.what, blow.tasks.len()))
    });
    let outcome = last.unwrap_or_else(|error| format!("{error:#}"));
    assert!(outcome.contains(expected), "{faults:?}: {outcome}");
}

#[test]
fn targets_are_resolved_or_refused_with_the_cause() {
    for (members, fault, expected) in [
        (3, "for: 1s, partition: {target: leader}", "partition m1 from m2, m3, w1; 1 tasks"),
        (
            3,
            "for: 1s, delay: {target: zone=a, peers: topology.kubernetes.io/zone=b, latency: 1s}",
            "delay m1, w1 to m2, m3; 2",
        ),
        (3, "for: 1s, partition: {target: m2, shape: bridge}", "with the bridge m2; 2"),
        (5, "for: 1s, partition: {target: all, shape: ring}", "as a ring; 5"),
        (3, "for: 1s, partition: {target: all, shape: ring}", "cuts no link"),
        (3, "for: 1s, partition: {pods: {}, shape: ring}", "is for machines"),
        (3, "for: 1s, partition: {target: m1/store}", "whole machines"),
        (3, "kill: {target: 'm1/store, m1, worker/nodeagent'}", "kill m1, the process of w1/nodeagent; 2"),
        (3, "kill: {target: m1/sotre}", "none of the components"),
        (3, "kill: {target: m9}", "no machine \"m9\""),
        (3, "kill: {target: m1, count: 1}", "is for pods"),
        (3, "for: 2h, pause: {target: m1}", "at most"),
        (2, "moveLeader: {}", "to m2; 0"),
        (1, "moveLeader: {}", "no machine that this fault can strike"),
    ] {
        check(&fleet(members), &[fault], expected);
    }
}

#[test]
fn losing_the_majority_needs_consent() {
    let (refused, allowed) = ("allowQuorumLoss", " tasks");
    let cut_off = "for: 1s, partition: {target: m1}";
    for (members, faults, expected) in [
        (1, &[cut_off][..], allowed),
        (1, &["kill: {target: m1/scheduler}"], refused),
        (2, &[cut_off], refused),
        (2, &["for: 1s, loss: {target: m1, packets: 20%}"], allowed),
        (2, &["for: 1s, loss: {target: m1, packets: 90%}"], refused),
        (2, &["for: 1s, delay: {target: m1, latency: 5s}"], refused),
        (3, &["for: 1s, partition: {target: majority}"], allowed),
        (3, &["kill: {target: all/nodeagent}"], allowed),
        (3, &["kill: {target: majority}"], refused),
        (3, &["kill: {target: majority, allowQuorumLoss: true}"], allowed),
        (3, &[cut_off, "kill: {target: m2}"], refused),
        (5, &[cut_off, "kill: {target: m2}"], allowed),
    ] {
        check(&fleet(members), faults, expected);
    }
    let mut weak = fleet(3);
    weak.voters[2].is_up = false;
    check(&weak, &[cut_off], refused);
}
