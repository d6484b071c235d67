//! Plays a pod with the default profile, and deletes it at second 20.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::pod::{Host, SimulatedPod};
use super::*;

/// Each new status is shown as its second, phase, readiness and restarts.
fn check(pod: &str, expected: &str) {
    let (events, _poster) = crate::event::recorder(Arc::new(crate::api_link::Offline), "node");
    let mut host = Host {
        profile: &Profile::default(),
        side: Default::default(),
        events,
        free_addresses: [Ipv4Addr::LOCALHOST].into(),
    };
    let (mut pod, mut seen) = (
        SimulatedPod::new(serde_saphyr::from_str(pod).unwrap(), &mut host, Timestamp::UNIX_EPOCH),
        Vec::new(),
    );
    for second in 0..30 {
        let now = Timestamp::from_second(second).unwrap();
        if second == 20 {
            (Arc::make_mut(&mut pod.pod).metadata.deletion_timestamp, pod.wake_at) =
                (Some(Time(now)), Some(now));
        }
        while pod.wake_at.is_some_and(|at| at <= now) {
            let outcome = pod.advance(&mut host, now);
            let (phase, main) =
                (pod.status.phase.clone().unwrap(), &pod.status.container_statuses.as_ref().unwrap()[0]);
            seen.extend(outcome.has_new_status.then(|| {
                format!(
                    "{second} {phase}{}{}",
                    if main.ready { " ready" } else { "" },
                    "+".repeat(main.restart_count as usize)
                )
            }));
            seen.extend(outcome.is_finished.then(|| "gone".to_owned()));
            if outcome.needs_volumes {
                pod.mounted(true, now);
            }
        }
    }
    assert_eq!((seen.join(", ").as_str(), host.free_addresses.len()), (expected, 1));
}

#[test]
fn pods_start_complete_fail_and_stop_on_time() {
    check(
        "spec: {initContainers: [{name: i}], containers: [{name: a, readinessProbe: {initialDelaySeconds: 3}}]}",
        "0 Pending, 1 Pending, 2 Running, 5 Running ready, 21 Succeeded, gone",
    );
    check(
        "spec: {restartPolicy: Never, containers: [{name: a}]}",
        "0 Pending, 1 Running ready, 6 Succeeded, gone",
    );
    check(
        "{metadata: {annotations: {simulation.balsa.local/run-time: 1h}}, spec: {restartPolicy: Never, containers: [{name: a}]}}",
        "0 Pending, 1 Running ready, 21 Failed, gone",
    );
    check(
        "{metadata: {annotations: {simulation.balsa.local/container-failures: 100%}}, spec: {containers: [{name: a}]}}",
        "0 Pending, 1 Running ready, 6 Running ready+, 11 Running+, 20 Failed+, gone",
    );
    check(
        "{spec: {initContainers: [{name: i}], containers: [{name: a}]}, status: {phase: Running, podIP: 127.0.0.1}}",
        "0 Running ready, 21 Succeeded, gone",
    );
}
