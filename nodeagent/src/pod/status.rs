//! What a pod's status says: pure, from the same world that the plan looks at.
//!
//! Source of the texts and of the phase rules: stock kubelet (`kubelet_pods.go`, `status/generate.go`).

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    Container as Spec, ContainerState, ContainerStateRunning, ContainerStateTerminated,
    ContainerStateWaiting, ContainerStatus, ContainerUser, HostIP, LinuxContainerUser, Pod, PodCondition,
    PodIP, PodStatus, VolumeMount, VolumeMountStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::container_config::absolute;
use super::observed::{Container, State};
use super::plan::{Plan, RESIZE, World, is_ready, is_started};
use super::{facts, resize, restart};

/// What a node adds to every pod's status.
#[derive(Debug, Clone, Default)]
pub struct NodeSide {
    pub host_ips: Vec<String>,
    /// `containerd`, `cri-o`: the scheme of container ids.
    pub runtime_name: String,
}

/// `previous` keeps transition times and what others wrote.
pub fn compute(world: &World<'_>, plan: &Plan, node: &NodeSide, previous: &PodStatus) -> PodStatus {
    let pod = world.pod;
    // Containers of a refused pod wait for nothing.
    let of = |specs| if world.memory.refusal.is_none() { specs } else { &[][..] };
    let containers =
        statuses(world, plan, node, of(facts::containers(pod)), previous.container_statuses.as_deref());
    let inits = of(facts::init_containers(pod));
    let inits = statuses(world, plan, node, inits, previous.init_container_statuses.as_deref());
    let specs: Vec<_> = facts::ephemeral_containers(pod).collect();
    let ephemeral = statuses(world, plan, node, &specs, previous.ephemeral_container_statuses.as_deref());
    let phase = phase(world, plan, &inits, &containers, previous);
    // A pod that fails as a whole says so together with its phase: when nothing of it runs any more.
    let failure = plan.failure.as_ref().filter(|_| phase == "Failed");
    let ips = one_per_family(&pod_ips(world, node, previous));
    let mut status = PodStatus {
        observed_generation: pod.metadata.generation,
        host_ip: node.host_ips.first().cloned(),
        host_ips: Some(one_per_family(&node.host_ips).into_iter().map(|ip| HostIP { ip }).collect()),
        pod_ip: ips.first().cloned(),
        pod_ips: (!ips.is_empty()).then(|| ips.into_iter().map(|ip| PodIP { ip }).collect()),
        start_time: Some(Time(world.memory.started_at)),
        qos_class: Some(facts::qos_class(pod).as_str().to_owned()),
        resources: world.memory.resize.pod_level_in_force(pod),
        allocated_resources: super::resources::allocated(pod),
        reason: failure.map(|(reason, _)| reason.clone()).or_else(|| previous.reason.clone()),
        message: failure.map(|(_, message)| message.clone()).or_else(|| previous.message.clone()),
        init_container_statuses: (!inits.is_empty()).then_some(inits),
        container_statuses: Some(containers),
        ephemeral_container_statuses: (!ephemeral.is_empty()).then_some(ephemeral),
        phase: Some(phase.to_owned()),
        ..PodStatus::default()
    };
    status.conditions = Some(conditions(world, &status, previous));
    status
}

fn pod_ips(world: &World<'_>, node: &NodeSide, previous: &PodStatus) -> Vec<String> {
    if facts::uses_host_network(world.pod) {
        return node.host_ips.clone();
    }
    match world.observed.ready_sandbox() {
        Some(sandbox) if !sandbox.ips.is_empty() => sandbox.ips.clone(),
        // A pod that ends keeps the address that it had.
        Some(_) | None => previous.pod_ips.iter().flatten().map(|ip| ip.ip.clone()).collect(),
    }
}

/// The API server takes one address of each family; a CNI plugin may assign more.
fn one_per_family(ips: &[String]) -> Vec<String> {
    let other = ips.iter().find(|ip| ip.contains(':') != ips[0].contains(':'));
    ips.first().into_iter().chain(other).cloned().collect()
}

fn statuses(
    world: &World<'_>,
    plan: &Plan,
    node: &NodeSide,
    specs: &[Spec],
    previous: Option<&[ContainerStatus]>,
) -> Vec<ContainerStatus> {
    let known = |name: &str| previous.unwrap_or_default().iter().find(|status| status.name == name);
    let one = |spec: &Spec| {
        let status = container_status(world, plan, node, spec, known(&spec.name));
        // An init container runs again in a new sandbox, but the API server refuses to hear that a final end was none.
        let is_final = |before: &&ContainerStatus| {
            exit_code(before).is_some_and(|code| restart::is_final(world.pod, spec, code))
        };
        match known(&spec.name).filter(is_final) {
            Some(ended) if exit_code(&status).is_none() => ended.clone(),
            Some(_) | None => status,
        }
    };
    let mut statuses: Vec<_> = specs.iter().map(one).collect();
    // The API sorts container statuses by name (stock kubelet does), init containers stay in spec order.
    if specs.as_ptr() == facts::containers(world.pod).as_ptr() {
        statuses.sort_by(|a, b| a.name.cmp(&b.name));
    }
    statuses
}

fn exit_code(status: &ContainerStatus) -> Option<i32> {
    Some(status.state.as_ref()?.terminated.as_ref()?.exit_code)
}

fn container_status(
    world: &World<'_>,
    plan: &Plan,
    node: &NodeSide,
    spec: &Spec,
    previous: Option<&ContainerStatus>,
) -> ContainerStatus {
    let newest = world.observed.container(&spec.name);
    let in_force = newest.and_then(|container| world.memory.resize.in_force.get(&container.id));
    let id_of = |container: &Container| format!("{}://{}", node.runtime_name, container.id);
    let mut status = ContainerStatus {
        name: spec.name.clone(),
        image: spec.image.clone().unwrap_or_default(),
        volume_mounts: mounts(spec, newest),
        user: newest.and_then(user),
        allocated_resources: spec.resources.as_ref().and_then(|resources| resources.requests.clone()),
        resources: Some(in_force.or(spec.resources.as_ref()).cloned().unwrap_or_default()),
        ..ContainerStatus::default()
    };
    let Some(container) = newest else {
        return never_observed(world, plan, spec, previous, status);
    };
    let image =
        Some(container.image.clone()).filter(|image| !image.is_empty() && !image.starts_with("sha256:"));
    status.image = image.unwrap_or(status.image);
    status.image_id.clone_from(&container.image_ref);
    status.container_id = Some(id_of(container));
    status.restart_count = i32::try_from(container.attempt).unwrap_or(i32::MAX);
    status.started = Some(is_started(world, spec, container));
    status.ready = is_ready(world, spec, container);
    let terminated = |container: &Container| terminated(world.pod, container, id_of(container));
    match (container.state, plan.waiting.get(&spec.name)) {
        (State::Running, _) => status.state = Some(running(container)),
        (State::Exited, None) => status.state = Some(terminated(container)),
        (State::Exited, Some(why)) => {
            status.state = Some(waiting(&why.reason, &why.message));
            status.last_state = Some(terminated(container));
        }
        (State::Created | State::Unknown, _) => status.state = Some(waiting_for(world, plan, spec)),
    }
    if status.last_state.is_none() {
        status.last_state = world.observed.previous(&spec.name).map(terminated);
    }
    // An init container that ended well is ready; that is how its condition reads.
    if is_init(world, spec) && !facts::is_sidecar(spec) {
        status.ready = container.state == State::Exited
            && container.exit_code == 0
            && !restart::is_outdated(world, container);
    }
    // Nothing waits for an ephemeral container.
    if facts::is_ephemeral(world.pod, &spec.name) {
        (status.ready, status.started) = (false, None);
    }
    status
}

fn is_sidecar(world: &World<'_>, status: &ContainerStatus) -> bool {
    facts::find_container(world.pod, &status.name).is_some_and(|spec| facts::is_sidecar(&spec))
}

fn is_init(world: &World<'_>, spec: &Spec) -> bool {
    facts::init_containers(world.pod).iter().any(|init| init.name == spec.name)
}

/// Nothing in the runtime: not started yet, or removed after its end, of which the API server then knows.
fn never_observed(
    world: &World<'_>,
    plan: &Plan,
    spec: &Spec,
    previous: Option<&ContainerStatus>,
    mut status: ContainerStatus,
) -> ContainerStatus {
    if let Some(previous) = previous.filter(|previous| exit_code(previous).is_some()) {
        return previous.clone();
    }
    status.started = Some(false);
    status.state = Some(waiting_for(world, plan, spec));
    status
}

fn user(container: &Container) -> Option<ContainerUser> {
    let user = container.user.clone()?;
    // An image may name ids that the API server refuses, and with them the whole status.
    let ids = [user.uid, user.gid].into_iter().chain(user.supplemental_groups.iter().copied());
    if ids.map(i32::try_from).any(|id| id.is_err()) {
        return None;
    }
    let supplemental_groups = Some(user.supplemental_groups).filter(|groups| !groups.is_empty());
    Some(ContainerUser {
        linux: Some(LinuxContainerUser { uid: user.uid, gid: user.gid, supplemental_groups }),
    })
}

fn mounts(spec: &Spec, container: Option<&Container>) -> Option<Vec<VolumeMountStatus>> {
    let mounts = spec.volume_mounts.as_ref().filter(|mounts| !mounts.is_empty())?;
    let recursion =
        |path: &str| match container.is_some_and(|it| it.recursive_read_only.contains(&absolute(path))) {
            true => "Enabled",
            false => "Disabled",
        };
    let one = |mount: &VolumeMount| VolumeMountStatus {
        name: mount.name.clone(),
        mount_path: mount.mount_path.clone(),
        read_only: mount.read_only,
        recursive_read_only: (mount.read_only == Some(true)).then(|| recursion(&mount.mount_path).to_owned()),
        volume_status: None,
    };
    Some(mounts.iter().map(one).collect())
}

fn running(container: &Container) -> ContainerState {
    let running = ContainerStateRunning { started_at: container.started_at.map(Time) };
    ContainerState { running: Some(running), ..ContainerState::default() }
}

fn waiting(reason: &str, message: &str) -> ContainerState {
    let message = (!message.is_empty()).then(|| message.to_owned());
    let waiting = ContainerStateWaiting { reason: Some(reason.to_owned()), message };
    ContainerState { waiting: Some(waiting), ..ContainerState::default() }
}

fn waiting_for(world: &World<'_>, plan: &Plan, spec: &Spec) -> ContainerState {
    match plan.waiting.get(&spec.name) {
        Some(why) => waiting(&why.reason, &why.message),
        None if facts::init_containers(world.pod).is_empty() => waiting("ContainerCreating", ""),
        None => waiting("PodInitializing", ""),
    }
}

fn terminated(pod: &Pod, container: &Container, container_id: String) -> ContainerState {
    let count =
        facts::all_containers(pod).count() + facts::spec(pod).ephemeral_containers.iter().flatten().count();
    let share = crate::limits::POD_TERMINATION_MESSAGES_BYTES / count.max(1);
    let message = &container.message[..container.message.floor_char_boundary(share)];
    let reason = match container.reason.as_str() {
        "" if container.exit_code == 0 => "Completed",
        "" => "Error",
        reason => reason,
    };
    let terminated = ContainerStateTerminated {
        container_id: Some(container_id),
        exit_code: container.exit_code,
        signal: None,
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()).filter(|message| !message.is_empty()),
        started_at: container.started_at.map(Time),
        finished_at: container.finished_at.map(Time),
    };
    ContainerState { terminated: Some(terminated), ..ContainerState::default() }
}

/// A phase that is an end stays, and is said only when nothing of the pod runs any more, sidecars and debuggers too:
/// others take the resources, devices and volumes of a pod that has ended.
fn phase(
    world: &World<'_>,
    plan: &Plan,
    inits: &[ContainerStatus],
    containers: &[ContainerStatus],
    previous: &PodStatus,
) -> &'static str {
    let before = match previous.phase.as_deref() {
        Some("Succeeded") => return "Succeeded",
        Some("Failed") => return "Failed",
        Some("Pending") => "Pending",
        Some(_) | None => "Running",
    };
    match phase_of_containers(world, plan, inits, containers) {
        "Succeeded" | "Failed" if world.observed.alive().next().is_some() => before,
        phase => phase,
    }
}

fn phase_of_containers(
    world: &World<'_>,
    plan: &Plan,
    inits: &[ContainerStatus],
    containers: &[ContainerStatus],
) -> &'static str {
    if plan.failure.is_some() {
        return "Failed";
    }
    let is_due = |status: &ContainerStatus, code| {
        facts::find_container(world.pod, &status.name).is_some_and(|spec| restart::is_due(world, &spec, code))
    };
    let exit = |status: &ContainerStatus| {
        let state = status.state.as_ref()?;
        let ended = state.terminated.as_ref();
        let last = || status.last_state.as_ref().and_then(|last| last.terminated.as_ref());
        ended.or_else(|| state.waiting.as_ref().and_then(|_| last())).map(|t| t.exit_code)
    };
    let is_running = |s: &ContainerStatus| s.state.as_ref().is_some_and(|state| state.running.is_some());
    let plain_inits = || inits.iter().filter(|status| !is_sidecar(world, status));
    if plain_inits().any(|s| exit(s).is_some_and(|code| code != 0 && !is_due(s, code))) {
        return "Failed";
    }
    let any_started = containers.iter().any(|s| is_running(s) || exit(s).is_some());
    if !any_started && plain_inits().any(|s| exit(s) != Some(0)) {
        return "Pending";
    }
    let exits: Vec<_> = containers.iter().map(exit).collect();
    let unknown = containers.iter().zip(&exits).any(|(s, code)| !is_running(s) && code.is_none());
    let ends = world.pod.metadata.deletion_timestamp.is_some() || world.memory.is_removed;
    let all_ended = !containers.iter().any(is_running) && !unknown;
    let restarts = |(status, code): (&ContainerStatus, &Option<i32>)| {
        let newest = world.observed.container(&status.name);
        is_due(status, code.unwrap_or_default())
            || newest.is_some_and(|it| world.memory.resize.restarting.contains(&it.id))
    };
    if unknown {
        return "Pending";
    }
    if !all_ended || (!ends && containers.iter().zip(&exits).any(restarts)) {
        return "Running";
    }
    let failed = exits.iter().any(|code| *code != Some(0));
    if failed { "Failed" } else { "Succeeded" }
}

fn conditions(world: &World<'_>, status: &PodStatus, previous: &PodStatus) -> Vec<PodCondition> {
    let containers = status.container_statuses.as_deref().unwrap_or_default();
    let inits = status.init_container_statuses.as_deref().unwrap_or_default();
    let sandbox = world
        .observed
        .ready_sandbox()
        .is_some_and(|sandbox| facts::uses_host_network(world.pod) || !sandbox.ips.is_empty());
    let ready = containers_ready(status, containers, inits, world);
    let made = [
        if sandbox { Ok(()) } else { Err((String::new(), String::new())) },
        initialized(status, inits, world),
        ready.clone().and_then(|()| gates(world, previous)),
        ready,
        Ok(()),
    ];
    let old = previous.conditions.as_deref().unwrap_or_default();
    let own = OWN_CONDITIONS.into_iter().zip(made);
    let mut conditions: Vec<_> = own.map(|(kind, verdict)| condition(kind, verdict, old, world)).collect();
    if matches!(status.phase.as_deref(), Some("Pending" | "Running")) {
        conditions.extend(resize_conditions(world, old));
    }
    conditions.extend(restart::can_restart_all(world.pod).then(|| restart_condition(world, status, old)));
    conditions.extend(old.iter().filter(|c| !is_own_condition(&c.type_)).cloned());
    if world.memory.is_preempted && world.memory.eviction_terms.is_disruption {
        let preempted = "Pod was preempted by Kubelet to accommodate a critical pod.";
        conditions.retain(|condition| condition.type_ != "DisruptionTarget");
        conditions.push(PodCondition {
            reason: Some(TERMINATION_BY_KUBELET.to_owned()),
            message: Some(world.memory.eviction.as_deref().unwrap_or(preempted).to_owned()),
            ..condition("DisruptionTarget", Ok(()), old, world)
        });
    }
    conditions
}

fn restart_condition(world: &World<'_>, status: &PodStatus, old: &[PodCondition]) -> PodCondition {
    let is_false =
        |reason: &str| condition(restart::CONDITION, Err((reason.to_owned(), String::new())), old, world);
    match status.phase.as_deref() {
        Some("Succeeded") => is_false("PodCompleted"),
        Some("Failed") => is_false("PodFailed"),
        _ if restart::is_triggered(world) => PodCondition {
            reason: Some("RestartAllContainersStarted".to_owned()),
            message: Some("container exited with restart policy rule".to_owned()),
            ..condition(restart::CONDITION, Ok(()), old, world)
        },
        _ => is_false(""),
    }
}

fn resize_conditions(world: &World<'_>, old: &[PodCondition]) -> Vec<PodCondition> {
    let with = |kind, why: Option<(String, String)>| {
        let (reason, message) = why.unzip();
        PodCondition { reason, message, ..condition(kind, Ok(()), old, world) }
    };
    let pending =
        world.memory.resize.pending.clone().map(|why| with(resize::PENDING, Some((why.reason, why.message))));
    let failure = world.memory.holds.get(RESIZE).cloned().map(|hold| (hold.reason, hold.message));
    pending
        .into_iter()
        .chain(resize::is_in_progress(world).then(|| with(resize::IN_PROGRESS, failure)))
        .collect()
}

/// The condition `DisruptionTarget` has several writers. It is ours when it has this reason.
pub const TERMINATION_BY_KUBELET: &str = "TerminationByKubelet";

/// The conditions that the agent writes; all others are somebody else's.
const OWN_CONDITIONS: [&str; 5] =
    ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"];

/// These are ours too, and are removed when they no longer hold.
pub const PASSING_CONDITIONS: [&str; 2] = [resize::PENDING, resize::IN_PROGRESS];

pub fn is_own_condition(kind: &str) -> bool {
    OWN_CONDITIONS.contains(&kind) || PASSING_CONDITIONS.contains(&kind) || kind == restart::CONDITION
}

/// Whether the API server has another verdict than ours, as controllers write it while a node is silent.
pub fn is_overruled(ours: &PodStatus, told: Option<&PodStatus>) -> bool {
    let verdict = |status: &PodStatus, kind: &str| {
        let mut conditions = status.conditions.iter().flatten();
        conditions.find(|condition| condition.type_ == kind).map(|condition| condition.status.clone())
    };
    let differs = |told: &PodStatus, kind| {
        verdict(told, kind).is_some_and(|status| verdict(ours, kind).is_some_and(|own| own != status))
    };
    told.is_some_and(|told| OWN_CONDITIONS.iter().any(|kind| differs(told, kind)))
}

/// What was said last, with the conditions of others as the API server has them now.
pub fn with_foreign(mut said: PodStatus, told: Option<&PodStatus>) -> PodStatus {
    if let Some(told) = told.and_then(|told| told.conditions.as_ref()) {
        let own = said.conditions.take().into_iter().flatten().filter(|c| is_own_condition(&c.type_));
        let foreign = told.iter().filter(|c| !is_own_condition(&c.type_)).cloned();
        said.conditions = Some(own.chain(foreign).collect());
    }
    said
}

type Verdict = Result<(), (String, String)>;

fn condition(kind: &str, verdict: Verdict, old: &[PodCondition], world: &World<'_>) -> PodCondition {
    let status = if verdict.is_ok() { "True" } else { "False" };
    let unchanged = old.iter().find(|c| c.type_ == kind && c.status == status);
    let since = unchanged.and_then(|c| c.last_transition_time.clone()).unwrap_or(Time(seconds(world.now)));
    let (reason, message) = verdict.err().unwrap_or_default();
    PodCondition {
        type_: kind.to_owned(),
        status: status.to_owned(),
        last_transition_time: Some(since),
        reason: Some(reason).filter(|text| !text.is_empty()),
        message: Some(message).filter(|text| !text.is_empty()),
        observed_generation: world.pod.metadata.generation,
        ..PodCondition::default()
    }
}

/// The wire has whole seconds; without this the same status would differ from what was sent.
fn seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

fn initialized(status: &PodStatus, inits: &[ContainerStatus], world: &World<'_>) -> Verdict {
    let started = status.container_statuses.iter().flatten().any(|s| s.container_id.is_some());
    if started || status.phase.as_deref() == Some("Succeeded") {
        return Ok(());
    }
    let is_done = |status: &ContainerStatus| {
        if is_sidecar(world, status) { status.started == Some(true) } else { status.ready }
    };
    let open: Vec<&str> = inits.iter().filter(|s| !is_done(s)).map(|s| s.name.as_str()).collect();
    if open.is_empty() {
        return Ok(());
    }
    let message = format!("containers with incomplete status: [{}]", open.join(" "));
    Err(("ContainersNotInitialized".to_owned(), message))
}

fn containers_ready(
    status: &PodStatus,
    containers: &[ContainerStatus],
    inits: &[ContainerStatus],
    world: &World<'_>,
) -> Verdict {
    match status.phase.as_deref() {
        Some("Succeeded") => return Err(("PodCompleted".to_owned(), String::new())),
        Some("Failed") => return Err(("PodFailed".to_owned(), String::new())),
        Some(_) | None => {}
    }
    let all = inits.iter().filter(|status| is_sidecar(world, status)).chain(containers);
    let unready: Vec<&str> = all.filter(|s| !s.ready).map(|s| s.name.as_str()).collect();
    if unready.is_empty() {
        return Ok(());
    }
    let message = format!("containers with unready status: [{}]", unready.join(" "));
    Err(("ContainersNotReady".to_owned(), message))
}

/// Readiness gates are conditions that others write.
fn gates(world: &World<'_>, previous: &PodStatus) -> Verdict {
    let have = previous.conditions.as_deref().unwrap_or_default();
    let mut messages = Vec::new();
    for gate in facts::spec(world.pod).readiness_gates.iter().flatten() {
        match have.iter().find(|condition| condition.type_ == gate.condition_type) {
            None => messages.push(format!(
                "corresponding condition of pod readiness gate \"{}\" does not exist.",
                gate.condition_type
            )),
            Some(condition) if condition.status != "True" => messages.push(format!(
                "the status of pod readiness gate \"{}\" is not \"True\", but {}",
                gate.condition_type, condition.status
            )),
            Some(_) => {}
        }
    }
    if messages.is_empty() { Ok(()) } else { Err(("ReadinessGatesNotReady".to_owned(), messages.join(", "))) }
}
