//! One task per pod: look, plan, act, tell; then wait for a reason to look again.
//!
//! Reasons: a new spec, a change in the runtime, a probe's verdict, a stop that ended, a ConfigMap or Secret that changed,
//! the pod network coming up, the plan's own `wake_at`. A deletion interrupts a step under way (an image pull can take
//! minutes); what the step left behind is seen by the next look.
//!
//! Invariant: looks have a pause between them, whatever the runtime answers and whatever is due. A pod that cannot be looked
//! at, or whose next step fails again, waits for [`limits::RELIST`]; nothing else is due sooner than [`limits::LEAST_PAUSE`].

use std::collections::BTreeMap;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use balsa_network::policy::{Policies, Protection};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Pod, PodStatus};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::{Instrument, debug, error_span, warn};

use super::act::Round;
use super::calls::Calls;
use super::image::Images;
use super::inspect::observe;
use super::status_writer::{StatusWriter, Target};
use crate::admission::{Ledger, Ticket};
use crate::api_link::ApiLink;
use crate::cgroup::{Driver, Hierarchy, Tree};
use crate::clock;
use crate::event::{Level, Recorder};
use crate::limits;
use crate::metrics::{self, VolumeCount};
use crate::observe::probe::{Kind, Prober};
use crate::observe::signal::Signal;
use crate::pod::backoff::BackoffTable;
use crate::pod::dns::ClusterDns;
use crate::pod::observed::{Observed, State};
use crate::pod::paths::Paths;
use crate::pod::plan::{self, Memory, Plan, VOLUMES, Verdicts, World};
use crate::pod::refusal::{REJECTED, Refusal};
use crate::pod::resources::NodeResources;
use crate::pod::status::{self, NodeSide};
use crate::pod::{downward, facts, resize, sysctls};
use crate::runtime::Runtime;
use crate::volume::{Mounted, Volumes};

/// What every worker uses.
pub struct Shared {
    pub runtime: Arc<dyn Runtime>,
    pub link: Arc<dyn ApiLink>,
    pub events: Recorder,
    pub statuses: StatusWriter,
    pub policies: Policies,
    pub images: Images,
    pub volumes: Volumes,
    pub devices: Arc<crate::devices::Devices>,
    pub paths: Paths,
    pub dns: ClusterDns,
    pub node: downward::NodeFacts,
    pub node_side: NodeSide,
    pub resources: NodeResources,
    pub cgroups: Hierarchy,
    pub cgroup_driver: Driver,
    pub cgroup_settings: crate::cgroup::Settings,
    pub settings: super::settings::Settings,
    pub sysctls: sysctls::Allowed,
    /// Why pods with their own network cannot start; `None`: they can.
    pub network_problem: watch::Receiver<Option<String>>,
    pub sandbox_slots: Semaphore,
    pub start_slots: Semaphore,
}

/// What a worker should bring about.
#[derive(Debug, Clone)]
pub struct Desired {
    pub pod: Arc<Pod>,
    pub is_removed: bool,
    /// Where the status goes; `None`: a static pod without a mirror yet.
    pub target: Option<Target>,
}

pub struct Worker {
    pub(super) shared: Arc<Shared>,
    pub(super) desired: watch::Receiver<Desired>,
    pub(super) asked: Arc<Pod>,
    /// `asked` with the resources that are allocated; the same `Arc` unless a resize is pending.
    pub(super) pod: Arc<Pod>,
    pub(super) memory: Memory,
    pub(super) mounted: Mounted,
    /// Refreshes the CSI volumes.
    pub(super) upkeep: Option<AbortOnDropHandle<()>>,
    /// With the id of the sandbox whose addresses it names.
    pub(super) protection: Option<(String, Protection)>,
    pub(super) status: PodStatus,
    pub(super) retries: BackoffTable,
    pub(super) calls: Calls,
    network: watch::Receiver<Option<String>>,
    inbox: mpsc::Receiver<Signal>,
    signals: mpsc::Sender<Signal>,
    kills: JoinSet<String>,
    pub(super) stop_order: crate::pod::stop_order::StopOrder,
    probes: HashMap<(String, Kind), AbortHandle>,
    /// Crash loops that were told, by container and attempt.
    announced: BTreeMap<String, u32>,
    pub(super) ticket: Ticket,
    /// No agent has admitted or refused the pod yet.
    is_new: bool,
    /// When a new pod came to the node; None once it has run.
    arrived_at: Option<Instant>,
    volume_count: VolumeCount,
    is_adopted: bool,
    /// The runtime did not show the pod at the last look.
    is_blind: bool,
    looked_at: Timestamp,
}

/// What to wait for before the next look.
enum Next {
    /// A reason, or this time.
    Reason(Option<Timestamp>),
    /// [`limits::RELIST`]: the runtime did not show the pod, or what failed is to be done again.
    Pause,
}

/// Ways to talk to a worker.
pub struct Handle {
    pub desired: watch::Sender<Desired>,
    pub signals: mpsc::Sender<Signal>,
}

impl Shared {
    pub(crate) fn cgroup_tree(&self) -> Tree {
        Tree { hierarchy: self.cgroups, driver: self.cgroup_driver, root: self.cgroup_settings.root.clone() }
    }

    pub(crate) fn node_event(&self, level: Level, reason: &'static str, message: String) {
        let mut node = Node::default();
        node.metadata.name = Some(self.node.node_name.clone());
        self.events.node(&node, level, reason, message);
    }
}

impl Worker {
    /// A worker whose pod has the node to itself.
    pub fn new(shared: Arc<Shared>, desired: Desired) -> (Self, Handle) {
        let ledger = Ledger::default();
        ledger.open();
        Self::with_ledger(shared, desired, &ledger)
    }

    pub(super) fn with_ledger(shared: Arc<Shared>, desired: Desired, ledger: &Ledger) -> (Self, Handle) {
        let (signals, inbox) = mpsc::channel(limits::WORKER_INBOX);
        let asked = desired.pod.clone();
        let pod = resize::as_told(&asked);
        let status = pod.status.clone().unwrap_or_default();
        let now = Timestamp::from_second(clock::now().as_second()).unwrap_or_default();
        let started_at = status.start_time.as_ref().map_or(now, |time| time.0);
        let (sender, desired) = watch::channel(desired);
        // Once, as stock: a pod that was started under other rules goes on.
        let is_new =
            status.start_time.is_none() && !facts::is_terminal(&pod) && !shared.paths.holds(facts::uid(&pod));
        let message = status.message.as_deref().filter(|_| facts::is_terminal(&pod));
        let refusal = message.and_then(|message| message.strip_prefix(REJECTED)).map(str::to_owned);
        let needs_release = shared.paths.holds(facts::uid(&pod));
        let crash_loop = BackoffTable::new(shared.settings.crash_loop);
        let worker = Self {
            ticket: if is_new { ledger.enqueue(&pod) } else { ledger.restore(&pod) },
            is_new,
            arrived_at: is_new.then(Instant::now),
            volume_count: VolumeCount::default(),
            network: shared.network_problem.clone(),
            shared,
            desired,
            asked,
            pod,
            memory: Memory { refusal, needs_release, crash_loop, ..Memory::new(started_at) },
            mounted: Mounted::default(),
            upkeep: None,
            protection: None,
            status,
            retries: BackoffTable::new(limits::SANDBOX_BACKOFF),
            calls: Calls::default(),
            inbox,
            signals: signals.clone(),
            kills: JoinSet::new(),
            stop_order: Default::default(),
            probes: HashMap::new(),
            announced: BTreeMap::new(),
            is_adopted: false,
            is_blind: false,
            looked_at: now,
        };
        (worker, Handle { desired: sender, signals })
    }

    /// Returns when the pod has ended here, or at shutdown, which leaves its containers alone. Each line that it logs, and that
    /// its probes and stops log, carries the pod.
    pub async fn run(self, shutdown: CancellationToken) {
        let (namespace, name) = (facts::namespace(&self.pod), facts::name(&self.pod));
        // Of the highest level, so that a filter for errors alone keeps it.
        let span = error_span!("pod", namespace, name, uid = facts::uid(&self.pod));
        self.keep(shutdown).instrument(span).await;
    }

    async fn keep(mut self, shutdown: CancellationToken) {
        if self.is_new && shutdown.run_until_cancelled(self.admit()).await.is_none() {
            return;
        }
        // A start time in the status skips admission, but only a folder proves that the pod has run on this node.
        let is_unproven = !self.is_new && !self.memory.needs_release && !facts::is_terminal(&self.pod);
        if is_unproven && let Some(refusal) = self.forbidden_sysctl() {
            self.refuse(refusal);
        }
        self.memory.needs_release |= self.shared.devices.holds(facts::uid(&self.pod));
        let mut operation = if self.is_new { "create" } else { "sync" };
        loop {
            self.take_desired();
            let began = Instant::now();
            let stopped = self.calls.clone().defer(shutdown.cancelled());
            let next = tokio::select! {
                next = self.sync() => next,
                () = stopped => return self.abandon(),
            };
            metrics::pod_synced(std::mem::replace(&mut operation, "sync"), began.elapsed());
            let Some(next) = next else { return self.abandon() };
            let wait = async {
                match next {
                    Next::Reason(wake_at) => self.reason_to_look(wake_at).await,
                    Next::Pause => tokio::time::sleep(limits::RELIST).await,
                }
            };
            tokio::select! {
                () = wait => {}
                () = shutdown.cancelled() => return self.abandon(),
            }
        }
    }

    async fn admit(&mut self) {
        let verdict = match self.forbidden_sysctl().or(self.unenforceable().await) {
            Some(refusal) => Err(refusal),
            None => tokio::select! {
                biased;
                () = self.told_to_end() => return self.ticket.release(),
                verdict = self.take_share() => verdict,
            },
        };
        if let Err(refusal) = verdict {
            self.refuse(refusal);
        }
    }

    fn forbidden_sysctl(&self) -> Option<Refusal> {
        self.shared.sysctls.refusal(&self.pod).map(|message| Refusal::new(sysctls::FORBIDDEN, message))
    }

    fn refuse(&mut self, Refusal { reason, message }: Refusal) {
        self.ticket.release();
        self.event(Level::Warning, &reason, message.clone());
        (self.memory.refusal_reason, self.memory.refusal) = (reason, Some(message));
    }

    async fn take_share(&self) -> Result<(), Refusal> {
        self.ticket.admit(&self.pod, self.shared.link.as_ref(), &self.shared.node.node_name).await?;
        self.shared.devices.admit(&self.pod, |uid| self.ticket.is_staying(uid)).await
    }

    /// Completes when the pod is deleted, preempted or evicted.
    pub(super) fn told_to_end(&self) -> impl Future<Output = ()> + use<> {
        let (mut desired, preempted) = (self.desired.clone(), self.ticket.preempted.clone());
        let is_end =
            |desired: &Desired| desired.is_removed || desired.pod.metadata.deletion_timestamp.is_some();
        async move {
            tokio::select! {
                true = async { desired.wait_for(is_end).await.is_ok() } => {}
                () = preempted.cancelled() => {}
            }
        }
    }

    fn abandon(mut self) {
        self.probes.drain().for_each(|(_, task)| task.abort());
    }

    fn take_desired(&mut self) {
        let desired = self.desired.borrow_and_update().clone();
        if !Arc::ptr_eq(&self.asked, &desired.pod) {
            let (old, new) = (&self.asked.metadata, &desired.pod.metadata);
            // These may be files of a volume. Most changes are only the echo of our own status.
            if (&old.labels, &old.annotations, old.generation)
                != (&new.labels, &new.annotations, new.generation)
            {
                self.mounted.renew_at = Some(Timestamp::UNIX_EPOCH);
            }
            self.asked = desired.pod;
            self.pod = resize::sized_like(&self.asked, &self.pod);
        }
        self.memory.is_removed |= desired.is_removed;
        if self.ticket.preempted.is_cancelled() && !std::mem::replace(&mut self.memory.is_preempted, true) {
            if let Some((message, terms)) = self.ticket.eviction.get().cloned() {
                (self.memory.eviction, self.memory.eviction_terms) = (Some(message), terms);
            }
            let (reason, message) = plan::displacement(&self.memory);
            warn!(reason, why = message, "the node ends the pod");
            self.event(Level::Warning, reason, message.to_owned());
        }
    }

    async fn reason_to_look(&mut self, wake_at: Option<Timestamp>) {
        let until = [wake_at, self.mounted.renew_at].into_iter().flatten().min();
        let pause = until.map_or(limits::RESYNC, |until| {
            let left = until.duration_since(clock::now());
            let left = std::time::Duration::try_from(left).unwrap_or_default();
            left.clamp(limits::LEAST_PAUSE, limits::RESYNC)
        });
        tokio::select! {
            Ok(()) = self.desired.changed() => {}
            () = self.shared.devices.health_changed(&self.pod, &self.status) => {}
            Some(signal) = self.inbox.recv() => self.take(signal),
            Some(killed) = self.kills.join_next() => match killed {
                Ok(id) => drop(self.memory.killing.remove(&id)),
                Err(error) => warn!(%error, "a stop task failed"),
            },
            Ok(()) = self.network.changed() => {}
            () = self.ticket.preempted.cancelled(), if !self.memory.is_preempted => {}
            () = tokio::time::sleep(pause) => {}
        }
        while let Ok(signal) = self.inbox.try_recv() {
            self.take(signal);
        }
    }

    fn take(&mut self, signal: Signal) {
        match signal {
            Signal::Changed => {}
            Signal::ReferenceChanged => {
                self.mounted.renew_at = Some(Timestamp::UNIX_EPOCH);
                self.memory
                    .holds
                    .retain(|step, hold| step != VOLUMES && hold.reason != "CreateContainerConfigError");
            }
            Signal::Probed { container_id, kind, verdict } => {
                let verdicts = self.memory.probes.entry(container_id).or_default();
                let slot = match kind {
                    Kind::Startup => &mut verdicts.startup,
                    Kind::Liveness => &mut verdicts.liveness,
                    Kind::Readiness => &mut verdicts.readiness,
                };
                *slot = Some(verdict);
            }
        }
    }

    /// The pod is deleted, or no longer ours.
    pub(super) fn ends(&self) -> bool {
        self.memory.is_removed || self.pod.metadata.deletion_timestamp.is_some()
    }

    /// Plans and acts until nothing is left to do now. `None`: the pod has ended here.
    async fn sync(&mut self) -> Option<Next> {
        let mut has_failed = false;
        for _ in 0..limits::ROUNDS_AT_ONCE {
            self.memory.network_problem = self.network.borrow_and_update().clone();
            let looked = observe(self.shared.runtime.as_ref(), facts::uid(&self.pod), self.ends()).await;
            let was_blind = std::mem::replace(&mut self.is_blind, looked.is_err());
            let observed = match looked {
                Ok(observed) => observed.ordered_like(&self.shared.node.host_ips),
                Err(error) => {
                    if !was_blind {
                        warn!(%error, "the runtime does not show the pod; tried again each second");
                    }
                    return Some(Next::Pause);
                }
            };
            self.follow_clock();
            self.adopt(&observed);
            self.allocate(&observed).await;
            self.renew_volumes(&observed).await;
            let plan = plan::plan(&self.world(&observed));
            self.tell(&observed, &plan).await;
            self.watch_probes(&observed);
            self.announce(&observed, &plan);
            if plan.ops.is_empty() {
                return Some(Next::Reason(plan.wake_at));
            }
            if has_failed {
                return Some(Next::Pause);
            }
            match self.act_interruptibly(plan.ops, &observed).await {
                Round::Done => {}
                Round::Failed => has_failed = true,
                Round::Finished => return None,
            }
            self.take_desired();
        }
        Some(Next::Pause)
    }

    pub(super) fn world<'a>(&'a self, observed: &'a Observed) -> World<'a> {
        World { pod: &self.pod, observed, memory: &self.memory, now: clock::now() }
    }

    /// After the clock was set back, tokens are not valid yet, and back-offs would last until it has caught up.
    fn follow_clock(&mut self) {
        let now = clock::now();
        if now < std::mem::replace(&mut self.looked_at, now) {
            self.mounted.renew_at = Some(Timestamp::UNIX_EPOCH);
            self.memory.holds.clear();
            self.memory.crash_loop = BackoffTable::new(self.shared.settings.crash_loop);
        }
    }

    /// After a restart of the agent: what the API server was told of running containers still holds.
    fn adopt(&mut self, observed: &Observed) {
        if std::mem::replace(&mut self.is_adopted, true) {
            return;
        }
        let told =
            self.status.container_statuses.iter().chain(&self.status.init_container_statuses).flatten();
        for status in told {
            let id = status.container_id.as_deref().and_then(|id| id.split("://").nth(1)).unwrap_or_default();
            let runs = observed.containers.iter().any(|c| c.id == id && c.state == State::Running);
            if runs && status.started == Some(true) {
                let readiness = status.ready.then_some(true);
                let verdicts = Verdicts { startup: Some(true), liveness: None, readiness };
                self.memory.probes.insert(id.to_owned(), verdicts);
            }
        }
    }

    /// Tokens near their end, changed ConfigMaps, Secrets and labels.
    async fn renew_volumes(&mut self, observed: &Observed) {
        // A new ephemeral container may be the first to use a volume.
        if facts::spec(&self.pod).ephemeral_containers.is_some() {
            self.memory.volumes_mounted &= super::storage::used_volumes(&self.pod)
                .iter()
                .all(|name| self.mounted.paths.contains_key(name));
        }
        let is_due = self.mounted.renew_at.is_some_and(|at| at <= clock::now());
        if !self.memory.volumes_mounted || !is_due {
            self.mounted.renew_at = self.mounted.renew_at.filter(|_| !is_due);
            return;
        }
        if plan::is_ending(&self.world(observed)) {
            return self.renew_last_tokens(observed).await;
        }
        let ips = observed.ready_sandbox().map(|sandbox| sandbox.ips.clone()).unwrap_or_default();
        match self.shared.volumes.refresh(&super::storage::with_used_volumes(&self.pod), &ips).await {
            Ok(renew_at) => self.mounted.renew_at = renew_at,
            Err(error) => {
                self.event(Level::Warning, "FailedMount", error.to_string());
                self.mounted.renew_at = clock::now().checked_add(limits::VOLUME_BACKOFF.longest).ok();
            }
        }
    }

    /// A grace period can outlast a token. Other files stay as they are, because their objects are often deleted with the pod.
    async fn renew_last_tokens(&mut self, observed: &Observed) {
        let later = clock::now().checked_add(limits::VOLUME_BACKOFF.longest).ok();
        self.mounted.renew_at = later.filter(|_| observed.alive().next().is_some());
        // A slow API server must not delay the signal to the containers.
        if self.memory.killing.is_empty() {
            return;
        }
        match self.shared.volumes.refresh_tokens(&super::storage::with_used_volumes(&self.pod)).await {
            Ok(renew_at) => self.mounted.renew_at = renew_at,
            Err(error) => tracing::debug!(%error, "the tokens of a terminating pod were not renewed"),
        }
    }

    /// Publishes the status if it changed.
    async fn tell(&mut self, observed: &Observed, plan: &Plan) {
        if self.memory.is_removed || plan::is_swapping_image(&self.world(observed), plan) {
            return;
        }
        let status = self.shared.devices.with_health(&self.pod, self.compute_status(observed, plan));
        if matches!(status.phase.as_deref(), Some("Succeeded" | "Failed")) {
            // The scheduler gives the share away as soon as it sees this status, but the sandbox still maps the host ports.
            if observed.ready_sandbox().is_some() {
                self.ticket.mark_leaving()
            } else {
                self.ticket.release()
            }
        }
        let target = self.desired.borrow().target.clone();
        if let Some(target) = target {
            if status::is_overruled(&status, self.pod.status.as_ref()) {
                self.shared.statuses.repeat(&target.uid).await;
            }
            self.shared.statuses.acting_on(&self.pod).set(target, &status).await;
        }
        self.record_metrics(&status);
        self.status = status;
    }

    fn record_metrics(&mut self, status: &PodStatus) {
        metrics::count_terminations(&self.status, status);
        let phase = status.phase.as_deref();
        if let Some(arrived_at) = self.arrived_at.take_if(|_| phase == Some("Running")) {
            metrics::pod_started(arrived_at.elapsed());
        }
        match phase {
            Some("Succeeded" | "Failed") => self.volume_count.set(0, 0),
            _ => {
                self.volume_count.set(super::storage::used_volumes(&self.pod).len(), self.mounted.paths.len())
            }
        }
    }

    pub(super) fn compute_status(&self, observed: &Observed, plan: &Plan) -> PodStatus {
        let previous = status::with_foreign(self.status.clone(), self.pod.status.as_ref());
        status::compute(&self.world(observed), plan, &self.shared.node_side, &previous)
    }

    pub(super) fn event(&self, level: Level, reason: &str, message: String) {
        self.shared.events.pod(&self.pod, level, reason, message);
    }

    /// One BackOff event per attempt, not per look.
    fn announce(&mut self, observed: &Observed, plan: &Plan) {
        for (name, waiting) in plan.waiting.iter().filter(|(_, w)| w.reason == "CrashLoopBackOff") {
            let attempt = observed.container(name).map_or(0, |container| container.attempt);
            if self.announced.insert(name.clone(), attempt) != Some(attempt) {
                let message = format!(
                    "Back-off restarting failed container {name} in pod {}_{}({})",
                    facts::name(&self.pod),
                    facts::namespace(&self.pod),
                    facts::uid(&self.pod)
                );
                debug!(message, until = waiting.message, "crash loop");
                self.shared.events.container(&self.pod, name, Level::Warning, "BackOff", message);
            }
        }
    }

    /// Starts the probes of running containers and ends those of others.
    fn watch_probes(&mut self, observed: &Observed) {
        let alive: Vec<&str> =
            observed.containers.iter().filter(|c| c.state == State::Running).map(|c| c.id.as_str()).collect();
        self.memory.probes.retain(|id, _| alive.contains(&id.as_str()));
        self.probes.retain(|(id, _), task| {
            let keep = alive.contains(&id.as_str());
            if !keep {
                task.abort();
            }
            keep
        });
        let pod = self.pod.clone();
        for spec in facts::all_containers(&pod) {
            let Some(container) = observed.container(&spec.name) else { continue };
            if container.state != State::Running || self.memory.killing.contains_key(&container.id) {
                continue;
            }
            let is_started = plan::is_started(&self.world(observed), spec, container);
            let kinds: &[Kind] =
                if is_started { &[Kind::Liveness, Kind::Readiness] } else { &[Kind::Startup] };
            for kind in kinds {
                self.start_probe(observed, spec, container, *kind);
            }
        }
    }

    fn start_probe(
        &mut self,
        observed: &Observed,
        spec: &k8s_openapi::api::core::v1::Container,
        container: &crate::pod::observed::Container,
        kind: Kind,
    ) {
        let key = (container.id.clone(), kind);
        let Some(probe) = kind.of(spec).filter(|_| !self.probes.contains_key(&key)) else { return };
        let since = container.started_at.unwrap_or(container.created_at);
        let prober = Prober {
            kind,
            probe: probe.clone(),
            pod: self.pod.clone(),
            container: spec.clone(),
            container_id: container.id.clone(),
            pod_ip: self.pod_ip(observed),
            age: std::time::Duration::try_from(clock::now().duration_since(since)).unwrap_or_default(),
            runtime: self.shared.runtime.clone(),
            events: self.shared.events.clone(),
            verdicts: self.signals.clone(),
        };
        self.probes.insert(key, balsa_base::task::spawn(prober.run().in_current_span()).abort_handle());
    }

    /// The address of the pod, or of the node for pods on its network.
    pub(super) fn pod_ip(&self, observed: &Observed) -> String {
        let own = observed.ready_sandbox().and_then(|sandbox| sandbox.ips.first().cloned());
        let host = facts::uses_host_network(&self.pod);
        let node = || self.shared.node.host_ips.first().cloned().unwrap_or_default();
        if host { node() } else { own.unwrap_or_default() }
    }

    pub(super) fn start_kill(&mut self, kill: super::kill::Kill) {
        let id = kill.container_id.clone();
        self.memory.killing.insert(id.clone(), kill.grace_seconds);
        let kill = async move {
            kill.run().await;
            id
        };
        self.kills.spawn(kill.in_current_span());
    }
}
