//! The task that calls STATUS, GC and CHECK. A round begins when the runtime's network turns ready, and then rarely.
//!
//! A failed STATUS makes the node not ready. A failed CHECK is an event of the pod, which goes on running.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use balsa_base::task::SpawnBoxed;
use balsa_network::pod_network::Mode;
use balsa_network::pod_network::cni::attachment::Attachment;
use balsa_network::pod_network::cni::chain::Chain;
use balsa_network::pod_network::cni::collect;
use balsa_network::pod_network::cni::folders::Folders;
use balsa_wire::cri::{PodSandbox, PodSandboxState};
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

use crate::config::NodeConfig;
use crate::event::Level;
use crate::limits;
use crate::node::ready::Readiness;
use crate::worker::task::Shared;

struct Upkeep {
    folders: Folders,
    shared: Arc<Shared>,
    /// Sandboxes that have passed CHECK. Each is checked once, since a call starts several programs.
    checked: BTreeSet<String>,
}

/// Returns the runtime's readiness with the answer to STATUS added.
pub fn start(
    config: &NodeConfig,
    shared: &Arc<Shared>,
    of_runtime: watch::Receiver<Readiness>,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> watch::Receiver<Readiness> {
    let folders = super::folders(config);
    tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(folders.clone().keep_links()));
    if config.services.network_mode() == Mode::Off {
        return of_runtime;
    }
    let (status_in, status) = watch::channel(None);
    let (merged_in, merged) = watch::channel(of_runtime.borrow().clone());
    let upkeep = Upkeep { folders, shared: shared.clone(), checked: BTreeSet::new() };
    tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(upkeep.run(status_in)));
    tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(merge(of_runtime, status, merged_in)));
    merged
}

async fn merge(
    mut of_runtime: watch::Receiver<Readiness>,
    mut status: watch::Receiver<Option<String>>,
    merged: watch::Sender<Readiness>,
) {
    loop {
        let mut now = of_runtime.borrow_and_update().clone();
        now.network_problem = now.network_problem.or(status.borrow_and_update().clone());
        if *merged.borrow() != now {
            merged.send_replace(now);
        }
        tokio::select! {
            Ok(()) = of_runtime.changed() => {}
            Ok(()) = status.changed() => {}
            else => return,
        }
    }
}

impl Upkeep {
    async fn run(mut self, status: watch::Sender<Option<String>>) {
        let mut network_problem = self.shared.network_problem.clone();
        let mut round_at = Instant::now();
        while network_problem.wait_for(Option::is_none).await.is_ok() {
            let chain = Chain::of_version_1_1(&self.folders).await;
            let (failure, mut pause) = match &chain {
                Some(chain) => (chain.status().await.err(), limits::CNI_STATUS),
                None => (None, limits::CNI_UPKEEP),
            };
            if failure.is_some() {
                pause = limits::CNI_RETRY;
            }
            status.send_replace(failure.map(|error| {
                format!(
                    "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:{error}"
                )
            }));
            if Instant::now() >= round_at {
                if self.round(chain.as_ref()).await {
                    round_at = Instant::now() + limits::CNI_UPKEEP;
                } else {
                    pause = limits::CNI_RETRY;
                }
            }
            // The sleep is the floor under the pause.
            let _ = tokio::join!(sleep(limits::CNI_RETRY), timeout(pause, network_problem.changed()));
        }
    }

    /// Returns false if it must be tried again: a sandbox is being made, or the runtime does not answer.
    async fn round(&mut self, chain: Option<&Chain>) -> bool {
        // A sandbox has its address before the runtime lists it, so none may be made during the collection.
        let all = u32::try_from(limits::PARALLEL_SANDBOXES).expect("it is small");
        let Ok(slots) = self.shared.sandbox_slots.try_acquire_many(all) else { return false };
        let Ok(sandboxes) = self.shared.runtime.list_sandboxes(None).await else { return false };
        let ids: BTreeSet<String> = sandboxes.iter().map(|sandbox| sandbox.id.clone()).collect();
        let mut collected = collect::leases(&self.folders, &ids).await;
        if let Some(chain) = chain {
            collected = collected.and(collect::by_plugins(chain, &self.folders, &ids).await);
        }
        drop(slots);
        if let Err(error) = collected {
            warn!(%error, "the network resources of removed pods were not all freed");
        }
        self.checked.retain(|id| ids.contains(id));
        self.check(&sandboxes).await;
        true
    }

    async fn check(&mut self, sandboxes: &[PodSandbox]) {
        let Some(network) = Chain::current(&self.folders).await else { return };
        for attachment in Attachment::list(&self.folders.cache_dir, &network.name).await.unwrap_or_default() {
            if let Some(sandbox) = sandboxes.iter().find(|sandbox| sandbox.id == attachment.container_id)
                && sandbox.state() == PodSandboxState::SandboxReady
                && !self.checked.contains(&sandbox.id)
                && attachment.namespace().is_some()
                && let Some(chain) = Chain::of(&attachment, &self.folders)
            {
                match chain.check(&attachment).await {
                    Ok(()) => self.checked.extend([sandbox.id.clone()]),
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {
                        return warn!(%error, "the networks of pods are not checked");
                    }
                    // The pod was stopped meanwhile.
                    Err(_) if attachment.is_gone().await => {}
                    Err(error) => self.report(sandbox, &error),
                }
            }
        }
    }

    fn report(&self, sandbox: &PodSandbox, error: &io::Error) {
        let (of, mut pod) = (sandbox.metadata.clone().unwrap_or_default(), Pod::default());
        (pod.metadata.namespace, pod.metadata.name, pod.metadata.uid) =
            (Some(of.namespace), Some(of.name), Some(of.uid));
        let message = format!("CNI CHECK failed; if the pod cannot be reached, delete it: {error}");
        self.shared.events.pod(&pod, Level::Warning, "NetworkCheckFailed", message);
    }
}
