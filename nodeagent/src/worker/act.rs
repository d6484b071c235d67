//! Executing a plan: the only code that changes a pod's sandbox, containers and volumes.
//!
//! A step that fails leaves a hold with the reason that the status shows, and ends the round: the next plan decides.

use std::collections::BTreeMap;
use std::path::PathBuf;

use balsa_wire::cri as api;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Container as Spec, Pod};
use tokio_util::task::AbortOnDropHandle;
use tracing::{info, warn};

use super::env::{self, EnvInput};
use super::hooks::Hooks;
use super::image::Refused;
use super::kill::Kill;
use super::task::{Shared, Worker};
use super::{container_files, env_file, storage};
use crate::clock;
use crate::event::Level;
use crate::pod::container_config::{self, BoundMount, ContainerInput};
use crate::pod::observed::{Observed, Sandbox};
use crate::pod::plan::{ENDING, Hold, KillReason, RuntimeOp, SANDBOX, VOLUMES};
use crate::pod::sandbox_config::{self, SandboxInput};
use crate::pod::{dns, facts, kept_logs, log_links, resources, restart};
use crate::volume;

/// How the operations of one plan went.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Round {
    /// All were done, or a deletion of the pod broke them off.
    Done,
    /// One failed, and those behind it were left.
    Failed,
    /// The pod has ended here.
    Finished,
}

/// The pause after a failed start, when nothing better is known: the stock worker's back-off period.
const START_RETRY: SignedDuration = SignedDuration::from_secs(10);

impl Worker {
    /// A deletion or preemption of the pod breaks the round off.
    pub(super) async fn act_interruptibly(&mut self, ops: Vec<RuntimeOp>, observed: &Observed) -> Round {
        let ends = self.ends() || self.memory.is_preempted;
        let told_to_end = self.calls.clone().defer(self.told_to_end());
        tokio::select! {
            round = self.act(ops, observed) => round,
            () = told_to_end, if !ends => Round::Done,
        }
    }

    async fn act(&mut self, ops: Vec<RuntimeOp>, observed: &Observed) -> Round {
        for op in ops {
            let went_well = match op {
                RuntimeOp::MountVolumes => self.mount_volumes().await,
                RuntimeOp::CreateSandbox { attempt } => self.create_sandbox(attempt).await,
                RuntimeOp::StopSandbox { id } => self.stop_sandbox(&id).await,
                RuntimeOp::RemoveSandbox { id } => self.remove_sandbox(&id).await,
                RuntimeOp::StartContainer { name, attempt, previous_end } => {
                    self.start(&name, attempt, previous_end, observed).await
                }
                RuntimeOp::KillContainer { id, name, grace_seconds, reason } => {
                    self.kill(observed, id, name, grace_seconds, reason);
                    true
                }
                RuntimeOp::RemoveContainer { id } => self.remove_container(&id).await,
                RuntimeOp::Resize => {
                    self.resize(observed).await;
                    true
                }
                RuntimeOp::Release => self.release().await,
                RuntimeOp::Finish => match self.finish(observed).await {
                    true => return Round::Finished,
                    false => false,
                },
            };
            if !went_well {
                return Round::Failed;
            }
        }
        Round::Done
    }

    fn hold(&mut self, step: &str, reason: &str, message: String, until: Timestamp) {
        let hold = Hold { until, reason: reason.to_owned(), message };
        self.memory.holds.insert(step.to_owned(), hold);
    }

    /// Holds a step with a doubling pause.
    pub(super) fn back_off(&mut self, step: &str, reason: &str, message: String) {
        let now = clock::now();
        self.retries.next(step, now);
        let until = self.retries.due(step, now).unwrap_or(now);
        self.hold(step, reason, message, until);
    }

    /// Records a warning event and holds the step.
    fn failed(&mut self, step: &str, reason: &str, message: String) -> bool {
        self.event(Level::Warning, reason, message.clone());
        self.back_off(step, reason, message);
        false
    }

    pub(super) fn went_well(&mut self, step: &str) -> bool {
        self.retries.forget(step);
        self.memory.holds.remove(step);
        true
    }

    async fn mount_volumes(&mut self) -> bool {
        self.memory.needs_release = true;
        if let Err(message) = self.with_files(container_files::create_pod_folder).await {
            self.back_off(VOLUMES, "FailedMount", message);
            return false;
        }
        match self.shared.volumes.mount(&storage::with_used_volumes(&self.pod), &[]).await {
            Ok(mounted) => {
                self.upkeep = (!mounted.csi.is_empty()).then(|| {
                    let upkeep =
                        storage::keep_current(self.shared.clone(), self.pod.clone(), mounted.csi.clone());
                    AbortOnDropHandle::new(balsa_base::task::spawn(upkeep))
                });
                self.mounted = mounted;
                self.memory.volumes_mounted = true;
                self.went_well(VOLUMES)
            }
            Err(error) if error.reason.exceeds_attach_limit() => {
                "VolumeAttachmentLimitExceeded".clone_into(&mut self.memory.refusal_reason);
                self.memory.refusal =
                    Some(format!("the node has reached its limit of attached volumes: {error}"));
                true
            }
            Err(error) => self.failed(VOLUMES, "FailedMount", error.to_string()),
        }
    }

    async fn release(&mut self) -> bool {
        (self.upkeep, self.memory.volumes_mounted) = (None, false);
        if let Err(message) = storage::release(&self.shared, facts::uid(&self.pod)).await {
            return self.not_cleaned_up(message);
        }
        self.memory.needs_release = false;
        self.went_well(ENDING)
    }

    fn not_cleaned_up(&mut self, message: String) -> bool {
        warn!(message, "pod not cleaned up; tried again");
        self.failed(ENDING, "FailedKillPod", message)
    }

    fn cgroup_parent(&self) -> String {
        match self.shared.cgroups.is_writable() {
            true => self.shared.cgroup_tree().path(&resources::cgroup_parent(&self.pod)),
            false => String::new(),
        }
    }

    /// Gives the pod's group the limits of `sized`.
    pub(super) async fn ensure_cgroup(&self, sized: &Pod) -> Result<(), String> {
        let (group, mut limits) =
            (resources::cgroup_parent(&self.pod), resources::pod_limits(sized, self.shared.resources));
        limits.cpu_quota_micros.take_if(|_| self.shared.devices.has_own_cpus(&self.pod));
        let mut limits = self.shared.cgroup_settings.pod_limits(sized, limits);
        limits.extend(crate::cgroup::fixed_limits(
            sized,
            &self.shared.cgroup_settings,
            &crate::host::huge_pages::pools(),
        ));
        let made = self.shared.cgroup_tree().ensure(&group, limits).await;
        made.map_err(|error| format!("cgroup {group}: {error}"))
    }

    pub(super) fn sandbox_config(&self, attempt: u32) -> api::PodSandboxConfig {
        sandbox_config::build(&SandboxInput {
            pod: &self.pod,
            attempt,
            dns: &self.shared.dns,
            paths: &self.shared.paths,
            cgroup_parent: self.cgroup_parent(),
        })
    }

    async fn create_sandbox(&mut self, attempt: u32) -> bool {
        if let Err(cause) = self.shared.devices.prepare_claims(&self.pod).await {
            let message = format!("Failed to prepare dynamic resources: {cause}");
            return self.failed(SANDBOX, "FailedPrepareDynamicResources", message);
        }
        match self.try_create_sandbox(attempt).await {
            Ok(id) => {
                info!(sandbox = %id, "sandbox runs");
                self.went_well(SANDBOX)
            }
            Err(message) => {
                let message = format!("Failed to create pod sandbox: {message}");
                self.failed(SANDBOX, "FailedCreatePodSandBox", message)
            }
        }
    }

    async fn try_create_sandbox(&self, attempt: u32) -> Result<String, String> {
        let mut config = self.confined_sandbox(attempt).await?;
        sandbox_config::check_hostname(&config)?;
        config.dns_config = Some(self.resolver().await);
        self.create_folder(self.shared.paths.logs(&self.pod)).await?;
        self.ensure_cgroup(&self.pod).await?;
        let handler = self.runtime_handler().await?;
        let slot = self.shared.sandbox_slots.acquire().await.map_err(|error| error.to_string())?;
        let _call = self.calls.begin().await;
        let created = self.shared.runtime.run_sandbox(config, &handler).await;
        drop(slot);
        created.map_err(|error| error.to_string())
    }

    /// The node's file changes while the agent runs, for example with a DHCP lease.
    async fn resolver(&self) -> api::DnsConfig {
        let mut cluster = self.shared.dns.clone();
        if let Some(path) = self.shared.settings.resolv_conf.clone() {
            cluster.node = crate::blocking::run(move || dns::node_resolver(&path)).await;
        }
        let (config, warnings) = dns::config_and_warnings(&self.pod, &cluster);
        for warning in warnings {
            self.event(Level::Warning, warning.reason, warning.message);
        }
        config
    }

    async fn stop_sandbox(&mut self, id: &str) -> bool {
        match self.shared.runtime.stop_sandbox(id).await {
            Ok(()) => {
                self.protection.take_if(|(sandbox, _)| sandbox == id);
                self.memory.released.insert(id.to_owned());
                self.went_well(ENDING)
            }
            Err(error) => {
                let message = format!("error killing pod: failed to \"KillPodSandbox\": {error}");
                self.failed(ENDING, "FailedKillPod", message)
            }
        }
    }

    /// What is only in the way is tried again later, and keeps nothing else waiting.
    async fn remove_sandbox(&mut self, id: &str) -> bool {
        let removed = self.shared.runtime.remove_sandbox(id).await;
        self.removed("sandbox", id, removed)
    }

    async fn remove_container(&mut self, id: &str) -> bool {
        let removed = self.shared.runtime.remove_container(id).await;
        self.removed("container", id, removed)
    }

    fn removed(&mut self, what: &'static str, id: &str, removed: crate::runtime::Result<()>) -> bool {
        match removed {
            Ok(()) => self.went_well(id),
            Err(error) => {
                warn!(what, id, %error, "not removed; tried again later");
                self.back_off(id, "FailedRemove", error.to_string());
                true
            }
        }
    }

    fn kill(
        &mut self,
        observed: &Observed,
        id: String,
        name: String,
        grace_seconds: i64,
        reason: KillReason,
    ) {
        if matches!(reason, KillReason::Resized | KillReason::SpecChanged) {
            self.memory.resize.restarting.insert(id.clone());
        }
        let kill = Kill {
            turn: self.stop_order.turn(&self.pod, observed, &id, &reason),
            runtime: self.shared.runtime.clone(),
            events: self.shared.events.clone(),
            pod: self.pod.clone(),
            pod_ip: self.pod_ip(observed),
            container_id: id,
            name,
            grace_seconds,
            reason,
        };
        self.start_kill(kill);
    }

    async fn start(
        &mut self,
        name: &str,
        attempt: u32,
        previous_end: Option<Timestamp>,
        observed: &Observed,
    ) -> bool {
        let pod = self.pod.clone();
        let (Some(spec), Some(sandbox)) = (facts::find_container(&pod, name), observed.ready_sandbox())
        else {
            return false;
        };
        match self.shared.policies.protect(&pod, facts::is_static(&pod), &sandbox.ips).await {
            Ok(protection) => self.protection = protection.map(|protection| (sandbox.id.clone(), protection)),
            Err(cause) => {
                let message = format!("network policies are not in force: {cause}");
                return self.failed(name, "NetworkNotReady", message);
            }
        }
        // Of the first one that the runtime knows.
        let attempt = match (attempt, name.to_owned()) {
            (0, name) => self.with_files(move |shared, pod| shared.paths.next_log_attempt(pod, &name)).await,
            (attempt, _) => attempt,
        };
        let started = self.try_start(&spec, attempt, sandbox, observed).await;
        // Every attempt to restart lengthens the back-off, also one that fails.
        if let Some(ended) = previous_end {
            self.memory.crash_loop.next(name, ended);
        }
        match started {
            Ok(()) => self.went_well(name),
            Err(failure) => {
                let until = failure.until.unwrap_or_else(|| clock::now() + START_RETRY);
                self.hold(name, failure.reason, failure.message, until);
                // Other containers of the pod get their turn all the same.
                true
            }
        }
    }

    async fn try_start(
        &self,
        spec: &Spec,
        attempt: u32,
        sandbox: &Sandbox,
        observed: &Observed,
    ) -> Result<(), Refused> {
        let shared = &self.shared;
        let mut sandbox_config = self.sandbox_config(sandbox.attempt);
        let image = shared.images.ensure(&self.pod, spec, &sandbox_config).await?;
        let event = |level, reason, message: &str| {
            shared.events.container(&self.pod, &spec.name, level, reason, message)
        };
        let failed = |reason: &'static str, message: String| {
            event(Level::Warning, "Failed", &format!("Error: {message}"));
            Refused { reason, message, until: None }
        };
        let mut by_runtime = volume::image::ByRuntime::default();
        let missing = volume::image::missing(&shared.volumes, &self.pod, spec).await;
        for (target, wanted) in
            missing.map_err(|error| failed("ImageVolumeMountFailed", error.to_string()))?
        {
            let id = shared.images.ensure(&self.pod, &wanted, &sandbox_config).await?.id;
            if by_runtime.takes(shared.runtime.as_ref(), &target, &id).await {
                continue;
            }
            let mount = volume::image::set_up(
                &shared.volumes,
                shared.runtime.clone(),
                facts::uid(&self.pod),
                id,
                target,
            );
            mount.await.map_err(|error| failed("ImageVolumeMountFailed", error.to_string()))?;
        }
        let config = async {
            let plain = env_file::resolved(by_runtime.without_mounts(spec), &self.mounted).await?;
            let mut config = self.container_config(&plain, attempt, sandbox, &image, observed).await?;
            by_runtime.add_mounts(spec, &mut config).map_err(|error| error.to_string())?;
            config
                .annotations
                .insert(restart::ROUND.to_owned(), restart::round(&self.world(observed)).to_string());
            self.confine(spec, &mut config, &mut sandbox_config).await.map(|()| config)
        };
        let config = config.await.map_err(|message| failed("CreateContainerConfigError", message))?;
        let slot = (shared.start_slots.acquire().await, self.calls.begin().await);
        let created = shared.runtime.create_container(&sandbox.id, config, sandbox_config).await;
        let id = created.map_err(|error| failed("CreateContainerError", error.message))?;
        event(Level::Normal, "Created", "Container created");
        log_links::add(&shared.paths, &self.pod, &spec.name, attempt, &id).await;
        let started = shared.runtime.start_container(&id).await;
        drop(slot);
        shared.devices.started();
        started.map_err(|error| failed("RunContainerError", error.message))?;
        event(Level::Normal, "Started", "Container started");
        self.post_start(spec, &id, observed).await
    }

    async fn post_start(&self, spec: &Spec, id: &str, observed: &Observed) -> Result<(), Refused> {
        let Some(handler) = spec.lifecycle.as_ref().and_then(|lifecycle| lifecycle.post_start.as_ref())
        else {
            return Ok(());
        };
        let (runtime, events) = (self.shared.runtime.as_ref(), &self.shared.events);
        let pod_ip = self.pod_ip(observed);
        let hooks =
            Hooks { runtime, events, pod: &self.pod, container: spec, container_id: id, pod_ip: &pod_ip };
        let Err(error) = hooks.run(handler).await else { return Ok(()) };
        let message = format!("PostStartHook failed: {error}");
        events.container(&self.pod, &spec.name, Level::Warning, "FailedPostStartHook", message.clone());
        let grace = crate::limits::LEAST_GRACE;
        if let Err(error) = runtime.stop_container(id, grace).await {
            warn!(id, %error, "container with a failed postStart hook not stopped");
        }
        Err(Refused { reason: "PostStartHookError", message, until: Some(clock::now()) })
    }

    async fn container_config(
        &self,
        spec: &Spec,
        attempt: u32,
        sandbox: &Sandbox,
        image: &api::Image,
        observed: &Observed,
    ) -> Result<api::ContainerConfig, String> {
        let shared = &self.shared;
        let target = match facts::target_container(&self.pod, &spec.name) {
            Some(name) => {
                let running = observed.alive().find(|container| container.name == name);
                Some(running.ok_or_else(|| format!("unable to find target container {name}"))?.id.as_str())
            }
            None => None,
        };
        let image_uid = image.uid.as_ref().map(|uid| uid.value);
        let refused = container_config::root_refused(&self.pod, spec, image_uid, &image.username);
        if let Some(sentence) = refused {
            return Err(sentence);
        }
        let input = EnvInput { pod: &self.pod, container: spec, facts: &shared.node, pod_ips: &sandbox.ips };
        let environment = env::build(shared.link.as_ref(), &input).await;
        let environment: BTreeMap<String, String> = environment.map_err(|error| error.to_string())?;
        let mounts = self.bind(spec.clone(), environment.clone()).await.map_err(|error| error.to_string())?;
        self.prepare_files(spec, attempt, sandbox).await.map_err(|error| error.to_string())?;
        let mut config = container_config::build(&ContainerInput {
            pod: &self.pod,
            container: spec,
            attempt,
            image,
            environment: &environment,
            mounts: &mounts,
            paths: &shared.paths,
            node: shared.resources,
            target,
        });
        config.devices = self.mounted.devices_of(spec).map_err(|error| error.to_string())?;
        let security = config.linux.get_or_insert_default().security_context.get_or_insert_default();
        security.supplemental_groups.extend(&self.mounted.groups);
        crate::plugins::stock_path::add_real_paths(&shared.paths.root_dir, &mut config.mounts).await;
        let limits = config.linux.get_or_insert_default().resources.get_or_insert_default();
        shared.cgroup_settings.adjust(&shared.cgroup_tree(), &self.pod, spec, limits).await;
        shared.devices.equip(&self.pod, spec, &mut config).await?;
        Ok(config)
    }

    async fn bind(
        &self,
        spec: Spec,
        environment: BTreeMap<String, String>,
    ) -> Result<Vec<BoundMount>, volume::Error> {
        let mounted = self.mounted.clone();
        self.with_files(move |shared, pod| shared.volumes.bind(pod, &spec, &mounted, &environment)).await
    }

    async fn prepare_files(&self, spec: &Spec, attempt: u32, sandbox: &Sandbox) -> std::io::Result<()> {
        let (name, ips) = (spec.name.clone(), sandbox.ips.clone());
        self.with_files(move |shared, pod| container_files::prepare(shared, pod, &name, attempt, &ips)).await
    }

    async fn create_folder(&self, path: PathBuf) -> Result<(), String> {
        #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
        let create = move |_: &Shared, _: &Pod| {
            std::fs::create_dir_all(&path).map_err(|error| format!("create {}: {error}", path.display()))
        };
        self.with_files(create).await
    }

    /// Runs file calls off the async threads. The pod's lock keeps a call that was interrupted ahead of the clean-up.
    async fn with_files<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Shared, &Pod) -> T + Send + 'static,
    ) -> T {
        let (shared, pod) = (self.shared.clone(), self.pod.clone());
        let held = shared.volumes.locks.hold(facts::uid(&pod)).await;
        held.blocking(move || work(&shared, &pod)).await
    }

    /// Nothing runs: gives back what the pod held, then lets the API server forget it.
    async fn finish(&mut self, observed: &Observed) -> bool {
        let uid = facts::uid(&self.pod).to_owned();
        let plan = crate::pod::plan::plan(&self.world(observed));
        let status = self.compute_status(observed, &plan);
        self.upkeep = None;
        if let Err(message) = self.clean_up(&uid, observed).await {
            return self.not_cleaned_up(message);
        }
        self.ticket.release();
        let target = self.desired.borrow().target.clone();
        if let Some(target) = target {
            match self.memory.is_removed && !facts::is_static(&self.pod) {
                true => self.shared.statuses.forget(&target.uid).await,
                false => self.shared.statuses.acting_on(&self.pod).finish(target, &status).await,
            }
        }
        info!("pod ended");
        true
    }

    async fn clean_up(&self, uid: &str, observed: &Observed) -> Result<(), String> {
        for sandbox in &observed.sandboxes {
            let removed = self.shared.runtime.remove_sandbox(&sandbox.id).await;
            removed.map_err(|error| format!("remove sandbox: {error}"))?;
        }
        self.with_files(|shared, pod| kept_logs::keep_pod(&shared.paths, &shared.paths.logs(pod))).await;
        storage::remove(&self.shared, uid).await
    }
}
