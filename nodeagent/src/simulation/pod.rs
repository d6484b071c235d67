//! One pod on a runtime that only keeps time. The agent's planner decides, and this carries its operations out without I/O.

use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container as Spec, Pod, PodStatus, Probe};

use super::profile::{Delay, Profile, Share};
use crate::event::{Level, Recorder};
use crate::pod::facts::{self, RestartPolicy};
use crate::pod::observed::{Container, Observed, Sandbox, State};
use crate::pod::plan::{self, Hold, KillReason, Memory, RuntimeOp, SANDBOX, VOLUMES, World};
use crate::pod::restart;
use crate::pod::status::{self, NodeSide};

const ANNOTATIONS: &str = "simulation.balsa.local/";
const RETRY: Duration = Duration::from_secs(2);
/// A pod with more steps at one moment goes on after [`RETRY`].
const STEPS_AT_ONCE: usize = 64;
const TERMINATED: i32 = 143;

/// The parts of a node that its pods use.
pub struct Host<'a> {
    pub profile: &'a Profile,
    pub side: NodeSide,
    pub events: Recorder,
    pub free_addresses: VecDeque<Ipv4Addr>,
}

pub struct SimulatedPod {
    pub pod: Arc<Pod>,
    pub status: PodStatus,
    pub observed: Observed,
    pub wake_at: Option<Timestamp>,
    memory: Memory,
    address: Option<Ipv4Addr>,
    /// With the container's id.
    timers: Vec<(Timestamp, String, Due)>,
    /// It ran before this simulation began, so it skips all delays of its start.
    is_resuming: bool,
    /// Its usage since a time, and the seconds at full requests until then.
    meter: (f64, Timestamp, f64),
}

enum Due {
    Exit(i32),
    Ready,
}

#[derive(Default)]
pub struct Outcome {
    pub has_new_status: bool,
    /// The caller answers with [`SimulatedPod::mounted`].
    pub needs_volumes: bool,
    pub is_finished: bool,
}

impl SimulatedPod {
    pub fn new(pod: Arc<Pod>, host: &mut Host, now: Timestamp) -> Self {
        let status = pod.status.clone().unwrap_or_default();
        let (is_resuming, started_at) = (
            status.phase.as_deref() == Some("Running"),
            status.start_time.as_ref().map_or(now, |time| time.0),
        );
        let told =
            status.pod_ip.as_ref().filter(|_| !facts::is_terminal(&pod)).and_then(|ip| ip.parse().ok());
        let address = host
            .free_addresses
            .iter()
            .position(|free| Some(*free) == told)
            .and_then(|at| host.free_addresses.remove(at));
        let memory = Memory { volumes_mounted: is_resuming, ..Memory::new(started_at) };
        let mut new = Self {
            pod,
            status,
            observed: Observed::default(),
            wake_at: Some(now),
            memory,
            address,
            timers: Vec::new(),
            is_resuming,
            meter: (0.0, now, 0.0),
        };
        new.hold(SANDBOX, now + new.start_delay(host));
        new
    }

    pub fn mounted(&mut self, is_mounted: bool, now: Timestamp) {
        self.hold(VOLUMES, now + RETRY);
        (self.memory.volumes_mounted, self.wake_at) = (is_mounted, Some(now));
    }

    pub fn release(&mut self, host: &mut Host) {
        host.free_addresses.extend(self.address.take());
    }

    /// The share of its requests that it uses now, and the seconds at full requests that it has used.
    pub fn usage(&self, now: Timestamp) -> (f64, f64) {
        let (share, since, before) = self.meter;
        (share, before + share * now.duration_since(since).as_secs_f64().max(0.0))
    }

    pub fn advance(&mut self, host: &mut Host, now: Timestamp) -> Outcome {
        self.meter = (self.setting("usage", host.profile.usage, host).0, now, self.usage(now).1);
        let (mut outcome, mut plan) =
            (Outcome { needs_volumes: self.is_resuming, ..Outcome::default() }, plan::Plan::default());
        for _ in 0..STEPS_AT_ONCE {
            self.fire_timers(now);
            plan = plan::plan(&self.world(now));
            if plan.ops.is_empty() || outcome.is_finished {
                break;
            }
            plan.ops.drain(..).for_each(|op| self.execute(op, host, now, &mut outcome));
            plan.wake_at = Some(now + RETRY);
        }
        self.wake_at = self.timers.iter().map(|timer| timer.0).chain(plan.wake_at).min();
        self.is_resuming = false;
        let status = status::compute(
            &self.world(now),
            &plan,
            &host.side,
            &status::with_foreign(self.status.clone(), self.pod.status.as_ref()),
        );
        outcome.has_new_status = status != self.status;
        self.status = status;
        outcome
    }

    fn world(&self, now: Timestamp) -> World<'_> {
        World { pod: &self.pod, observed: &self.observed, memory: &self.memory, now }
    }

    fn execute(&mut self, op: RuntimeOp, host: &mut Host, now: Timestamp, outcome: &mut Outcome) {
        match op {
            RuntimeOp::MountVolumes => {
                self.hold(VOLUMES, Timestamp::MAX);
                outcome.needs_volumes = true;
            }
            RuntimeOp::CreateSandbox { attempt } => {
                self.address = self.address.or_else(|| host.free_addresses.pop_front());
                let Some(address) = self.address else {
                    host.events.pod(
                        &self.pod,
                        Level::Warning,
                        "FailedCreatePodSandBox",
                        "the simulated node has no free address",
                    );
                    return self.hold(SANDBOX, now + RETRY);
                };
                self.observed.sandboxes = vec![Sandbox {
                    id: String::new(),
                    attempt,
                    is_ready: true,
                    ips: vec![address.to_string()],
                }];
                self.memory.holds.clear();
            }
            RuntimeOp::StopSandbox { .. } | RuntimeOp::RemoveSandbox { .. } => {
                self.observed.sandboxes.clear();
                self.release(host);
            }
            RuntimeOp::StartContainer { name, attempt, previous_end } => {
                previous_end.inspect(|ended| self.memory.crash_loop.next(&name, *ended));
                self.start(
                    &facts::find_container(&self.pod.clone(), &name).expect("the plan found it"),
                    attempt,
                    host,
                    now,
                );
            }
            RuntimeOp::KillContainer { id, name, grace_seconds, reason } => {
                host.events.container(
                    &self.pod,
                    &name,
                    Level::Normal,
                    "Killing",
                    format!("Stopping container {name}"),
                );
                // Exit code 0 would count as a completion of a Job.
                let code =
                    if facts::restart_policy(&self.pod) == RestartPolicy::Always { 0 } else { TERMINATED };
                let delay = self
                    .setting("stop-delay", host.profile.stop_delay, host)
                    .draw()
                    .min(Duration::from_secs(grace_seconds.unsigned_abs()));
                self.timers.push((now + delay, id.clone(), Due::Exit(code)));
                self.memory.resize.restarting.extend((reason == KillReason::SpecChanged).then(|| id.clone()));
                self.memory.killing.insert(id, grace_seconds);
            }
            RuntimeOp::RemoveContainer { id } => {
                self.observed.containers.retain(|container| container.id != id);
                self.memory.resize.restarting.remove(&id);
            }
            RuntimeOp::Finish => outcome.is_finished = true,
            // Without cgroups, the status takes the resources from the spec.
            RuntimeOp::Resize | RuntimeOp::Release => {}
        }
    }

    fn start(&mut self, spec: &Spec, attempt: u32, host: &Host, now: Timestamp) {
        let (id, image) = (
            format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>()),
            spec.image.clone().unwrap_or_default(),
        );
        let pulled = format!("Container image \"{image}\" already present on machine");
        for (reason, message) in
            [("Pulled", &*pulled), ("Created", "Container created"), ("Started", "Container started")]
                .into_iter()
                .filter(|_| !self.is_resuming)
        {
            host.events.container(&self.pod, &spec.name, Level::Normal, reason, message);
        }
        self.timers
            .extend(self.end_of(spec, host).map(|(after, code)| (now + after, id.clone(), Due::Exit(code))));
        let first_check = |probe: &Probe| {
            probe.initial_delay_seconds.filter(|_| !self.is_resuming).unwrap_or_default().unsigned_abs()
        };
        let seconds = spec.startup_probe.iter().chain(&spec.readiness_probe).map(first_check).max();
        self.timers.extend(
            seconds.map(|seconds| (now + Duration::from_secs(seconds.into()), id.clone(), Due::Ready)),
        );
        let told = facts::told_statuses(&self.pod)
            .find(|status| status.name == spec.name)
            .map_or(0, |status| status.restart_count.unsigned_abs());
        let container = Container {
            id,
            sandbox_id: String::new(),
            name: spec.name.clone(),
            attempt: attempt.max(told),
            state: State::Running,
            created_at: now,
            started_at: Some(now),
            finished_at: None,
            exit_code: 0,
            reason: String::new(),
            message: String::new(),
            image_ref: format!("sha256:{}", facts::container_hash(spec).repeat(8)),
            image,
            hash: facts::container_hash(spec),
            round: restart::round(&self.world(now)),
            user: None,
            recursive_read_only: Vec::new(),
        };
        self.observed.containers.reserve_exact(1);
        self.observed.containers.insert(0, container);
    }

    /// When a new container exits by itself, and with which code.
    fn end_of(&self, spec: &Spec, host: &Host) -> Option<(Duration, i32)> {
        let Share(failures) = self.setting("container-failures", host.profile.container_failures, host);
        let code = i32::from(!self.is_resuming && rand::random::<f64>() < failures);
        if facts::init_containers(&self.pod).iter().any(|init| init.name == spec.name)
            && !facts::is_sidecar(spec)
        {
            return Some((self.start_delay(host), code));
        }
        (code != 0 || facts::restart_policy_of(&self.pod, spec) != RestartPolicy::Always)
            .then(|| (self.setting("run-time", host.profile.run_time, host).draw(), code))
    }

    fn fire_timers(&mut self, now: Timestamp) {
        self.timers.sort_by_key(|timer| timer.0);
        for (_, id, due) in self.timers.extract_if(.., |timer| timer.0 <= now) {
            let Some(container) =
                self.observed.containers.iter_mut().find(|one| one.id == id && one.state == State::Running)
            else {
                continue;
            };
            match due {
                Due::Ready => drop(self.memory.probes.insert(
                    id,
                    plan::Verdicts { startup: Some(true), liveness: None, readiness: Some(true) },
                )),
                Due::Exit(code) => {
                    (container.state, container.exit_code, container.finished_at) =
                        (State::Exited, code, Some(now));
                    self.memory.killing.remove(&id);
                    self.memory.probes.remove(&id);
                }
            }
        }
    }

    fn start_delay(&self, host: &Host) -> Duration {
        if self.is_resuming {
            Duration::ZERO
        } else {
            Delay::draw(self.setting("start-delay", host.profile.start_delay, host))
        }
    }

    /// An annotation of the pod overrides the profile.
    fn setting<T: TryFrom<String, Error = String>>(&self, name: &str, usual: T, host: &Host) -> T {
        let Some(text) = facts::annotation(&self.pod, &format!("{ANNOTATIONS}{name}")) else { return usual };
        let warn = |error: &String| {
            host.events.pod(
                &self.pod,
                Level::Warning,
                "InvalidAnnotation",
                format!("{ANNOTATIONS}{name}: {error}"),
            )
        };
        T::try_from(text.to_owned()).inspect_err(warn).unwrap_or(usual)
    }

    fn hold(&mut self, step: &str, until: Timestamp) {
        self.memory
            .holds
            .insert(step.to_owned(), Hold { until, reason: String::new(), message: String::new() });
    }
}
