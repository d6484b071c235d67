//! Statuses as tables: phase, conditions that are true, and each container's state.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodStatus};
use serde_json::json;

use super::observed::{Container, Observed, Sandbox, State};
use super::plan::{Memory, Verdicts, World, plan};
use super::status::{NodeSide, compute, is_overruled, with_foreign};

fn now() -> Timestamp {
    Timestamp::UNIX_EPOCH + SignedDuration::from_secs(100)
}

fn pod(policy: &str, probe: bool) -> Pod {
    let readiness = probe.then(|| json!({ "tcpSocket": { "port": 80 } }));
    serde_json::from_value(json!({
        "metadata": { "name": "p", "namespace": "default", "uid": "u1", "generation": 3 },
        "spec": { "restartPolicy": policy,
                  "containers": [{ "name": "web", "image": "i", "readinessProbe": readiness }] },
    }))
    .unwrap()
}

pub(super) fn container(state: State, exit_code: i32) -> Container {
    Container {
        id: "c1".to_owned(),
        sandbox_id: "s0".to_owned(),
        name: "web".to_owned(),
        attempt: 2,
        state,
        created_at: now(),
        started_at: Some(now()),
        finished_at: Some(now()),
        exit_code,
        reason: String::new(),
        message: "bye".to_owned(),
        image: "i".to_owned(),
        image_ref: "sha256:1".to_owned(),
        hash: String::new(),
        round: 0,
        user: None,
        recursive_read_only: Vec::new(),
    }
}

fn summary(pod: &Pod, containers: Vec<Container>, memory: &Memory) -> String {
    let sandbox =
        Sandbox { id: "s0".to_owned(), attempt: 0, is_ready: true, ips: vec!["10.0.0.2".to_owned()] };
    let observed = Observed { sandboxes: vec![sandbox], containers };
    let world = World { pod, observed: &observed, memory, now: now() };
    let node = NodeSide { host_ips: vec!["192.168.0.1".to_owned()], runtime_name: "containerd".to_owned() };
    render(&compute(&world, &plan(&world), &node, &PodStatus::default()))
}

const READY: &str = "PodReadyToStartContainers Initialized Ready ContainersReady PodScheduled";
const UNREADY: &str = "PodReadyToStartContainers Initialized PodScheduled";

fn line(phase: &str, conditions: &str, containers: &str) -> String {
    format!("{phase} 10.0.0.2 [{conditions}] {containers}")
}

fn render(status: &PodStatus) -> String {
    let conditions = status.conditions.iter().flatten().filter(|c| c.status == "True");
    let conditions: Vec<_> = conditions.map(|c| c.type_.as_str()).collect();
    let containers: Vec<_> = status.container_statuses.iter().flatten().map(state).collect();
    format!(
        "{} {} [{}] {}",
        status.phase.as_deref().unwrap_or("-"),
        status.pod_ip.as_deref().unwrap_or("-"),
        conditions.join(" "),
        containers.join(" ")
    )
}

fn state(status: &ContainerStatus) -> String {
    let state = status.state.clone().unwrap_or_default();
    let text = if let Some(waiting) = state.waiting {
        format!("waiting({})", waiting.reason.unwrap_or_default())
    } else if let Some(ended) = state.terminated {
        format!("terminated({} {})", ended.reason.unwrap_or_default(), ended.exit_code)
    } else {
        "running".to_owned()
    };
    let last = status.last_state.as_ref().and_then(|last| last.terminated.as_ref());
    let last = last.map(|ended| format!(" last({})", ended.exit_code)).unwrap_or_default();
    format!("{}:{text}{last} ready={} restarts={}", status.name, status.ready, status.restart_count)
}

fn memory() -> Memory {
    Memory { volumes_mounted: true, ..Memory::new(now()) }
}

#[test]
fn phases_and_conditions() {
    let shown = summary(&pod("Always", false), vec![], &memory());
    assert_eq!(shown, line("Pending", UNREADY, "web:waiting(ContainerCreating) ready=false restarts=0"));
    let shown = summary(&pod("Always", false), vec![container(State::Running, 0)], &memory());
    assert_eq!(shown, line("Running", READY, "web:running ready=true restarts=2"));
    let shown = summary(&pod("Never", false), vec![container(State::Exited, 0)], &memory());
    assert_eq!(shown, line("Succeeded", UNREADY, "web:terminated(Completed 0) ready=false restarts=2"));
    let shown = summary(&pod("Never", false), vec![container(State::Exited, 2)], &memory());
    assert_eq!(shown, line("Failed", UNREADY, "web:terminated(Error 2) ready=false restarts=2"));
}

#[test]
fn an_end_is_told_when_nothing_runs_any_more() {
    let mut pod = pod("Never", false);
    let sidecar = json!([{ "name": "beside", "image": "i", "restartPolicy": "Always" }]);
    pod.spec.as_mut().unwrap().init_containers = serde_json::from_value(sidecar).unwrap();
    let beside = |state| Container { name: "beside".to_owned(), id: "c0".to_owned(), ..container(state, 0) };
    let shown = summary(&pod, vec![beside(State::Running), container(State::Exited, 0)], &memory());
    assert_eq!(shown, line("Running", UNREADY, "web:terminated(Completed 0) ready=false restarts=2"));
    let shown = summary(&pod, vec![beside(State::Exited), container(State::Exited, 0)], &memory());
    assert_eq!(shown, line("Succeeded", UNREADY, "web:terminated(Completed 0) ready=false restarts=2"));
    // A deadline is a failure of the whole pod; its reason comes with the phase.
    pod.spec.as_mut().unwrap().active_deadline_seconds = Some(0);
    let shown = summary(&pod, vec![beside(State::Running), container(State::Running, 0)], &memory());
    assert_eq!(shown, line("Running", READY, "web:running ready=true restarts=2"));
}

#[test]
fn readiness_waits_for_its_probe() {
    let pod = pod("Always", true);
    let shown = summary(&pod, vec![container(State::Running, 0)], &memory());
    assert_eq!(shown, line("Running", UNREADY, "web:running ready=false restarts=2"));
    let mut memory = memory();
    memory.probes.insert("c1".to_owned(), Verdicts { readiness: Some(true), ..Verdicts::default() });
    let shown = summary(&pod, vec![container(State::Running, 0)], &memory);
    assert_eq!(shown, line("Running", READY, "web:running ready=true restarts=2"));
}

#[test]
fn a_crash_loop_shows_the_last_end() {
    let mut memory = memory();
    memory.crash_loop.next("web", now());
    let shown = summary(&pod("Always", false), vec![container(State::Exited, 1)], &memory);
    assert_eq!(
        shown,
        line("Running", UNREADY, "web:waiting(CrashLoopBackOff) last(1) ready=false restarts=2")
    );
}

#[test]
fn a_readiness_gate_is_as_the_api_server_has_it_now() {
    let mut pod = pod("Always", false);
    let gates = json!([{ "conditionType": "example.com/gate" }]);
    pod.spec.as_mut().unwrap().readiness_gates = serde_json::from_value(gates).unwrap();
    let observed = Observed { containers: vec![container(State::Running, 0)], ..Observed::default() };
    let mut said = PodStatus::default();
    for gate in ["False", "True", "False"] {
        let conditions =
            json!([{ "type": "example.com/gate", "status": gate }, { "type": "Ready", "status": "Unknown" }]);
        let told =
            PodStatus { conditions: serde_json::from_value(conditions).unwrap(), ..PodStatus::default() };
        let memory = memory();
        let world = World { pod: &pod, observed: &observed, memory: &memory, now: now() };
        said = compute(&world, &plan(&world), &NodeSide::default(), &with_foreign(said, Some(&told)));
        let shown =
            |kind: &str| said.conditions.iter().flatten().find(|c| c.type_ == kind).unwrap().status.clone();
        assert_eq!((shown("example.com/gate"), shown("Ready")), (gate.to_owned(), gate.to_owned()));
    }
}

#[test]
fn a_refused_pod_fails_and_waits_for_nothing() {
    let memory =
        Memory { refusal: Some("forbidden sysctl: \"a\" not allowlisted".to_owned()), ..Memory::new(now()) };
    let shown = summary(&pod("Always", false), vec![], &memory);
    assert_eq!(shown, line("Failed", UNREADY, ""));
}

#[test]
fn a_verdict_that_others_have_changed_is_seen() {
    let status = |ready: &str| -> PodStatus {
        let conditions =
            json!([{ "type": "Ready", "status": ready }, { "type": "example.com/gate", "status": ready }]);
        serde_json::from_value(json!({ "conditions": conditions })).unwrap()
    };
    assert!(is_overruled(&status("True"), Some(&status("False"))));
    assert!(!is_overruled(&status("True"), Some(&status("True"))));
    assert!(!is_overruled(&status("True"), Some(&PodStatus::default())), "nothing was written yet");
    assert!(!is_overruled(&status("True"), None));
}

#[test]
fn a_status_has_one_address_per_family_and_takes_no_final_end_back() {
    let (pod, memory) = (pod("Never", false), memory());
    let status_with = |state, previous: &PodStatus| {
        let ips = ["10.0.0.2", "10.0.0.3", "fd00::2"].map(str::to_owned).to_vec();
        let sandboxes = vec![Sandbox { id: "s0".to_owned(), attempt: 0, is_ready: true, ips }];
        let observed = Observed { sandboxes, containers: vec![container(state, 0)] };
        let world = World { pod: &pod, observed: &observed, memory: &memory, now: now() };
        compute(&world, &plan(&world), &NodeSide::default(), previous)
    };
    let ended = status_with(State::Exited, &PodStatus::default());
    assert_eq!(json!(ended.pod_ips), json!([{ "ip": "10.0.0.2" }, { "ip": "fd00::2" }]));
    assert_eq!(status_with(State::Created, &ended).container_statuses, ended.container_statuses);
}

#[test]
fn the_containers_share_12_kib_for_their_termination_messages() {
    let mut pod = pod("Never", false);
    let containers = &mut pod.spec.as_mut().unwrap().containers;
    containers.extend((1..12).map(|at| serde_json::from_value(json!({ "name": format!("x{at}") })).unwrap()));
    let ended = Container { message: "€".repeat(1000), ..container(State::Exited, 1) };
    let observed = Observed { sandboxes: Vec::new(), containers: vec![ended] };
    let world = World { pod: &pod, observed: &observed, memory: &memory(), now: now() };
    let status = json!(compute(&world, &plan(&world), &NodeSide::default(), &PodStatus::default()));
    assert_eq!(status["containerStatuses"][0]["state"]["terminated"]["message"], "€".repeat(341));
}
