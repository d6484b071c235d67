//! Removes a node's pods, container runtime, rules and mounts for `balsa down`.
//! An agent that only stops leaves them in place.

use balsa_wire::cri::{PodSandbox, PodSandboxState};
use futures::future::join_all;
use tracing::warn;

use crate::cgroup;
use crate::cni;
pub use crate::compat::calls::{remove_logs, tear_down as run};
use crate::config::{NodeConfig, RuntimeChoice};
use crate::error::Error;
use crate::host::mounts;
use crate::runtime::containerd::Containerd;
use crate::runtime::cri::Cri;
use crate::runtime::{Runtime, shims};

/// Returns the number of removed sandboxes. The agent itself must have ended before. If a pod may still run, it fails, and leaves
/// the network and the mounts.
#[doc(hidden)]
pub async fn remove_node(config: &NodeConfig) -> Result<usize, Error> {
    let config = &cni::recalled(config).await;
    crate::host::spare::release_if_full(&config.root_dir).await;
    let mut unused_state = None;
    let removed = match &config.runtime {
        RuntimeChoice::Supervised(containerd)
            if tokio::fs::try_exists(&containerd.folder).await.unwrap_or(true) =>
        {
            let daemon = Containerd::start(containerd.clone()).await?;
            let cri = Cri::new(&daemon.socket());
            let removed = remove_pods(&cri, |_| true).await;
            let stopped = check_stopped(&cri, |_| true).await;
            let socket = daemon.socket();
            daemon.stop().await;
            shims::end_idle(&socket);
            // Without the state, the next containerd could not find a pod that still runs, nor stop it.
            stopped?;
            unused_state = Some(containerd.state_dir());
            removed
        }
        RuntimeChoice::Supervised(_) => 0,
        // Others may use it too: ours are the pods that have a folder here.
        RuntimeChoice::Endpoint(socket) => {
            let paths = config.paths();
            let is_ours = |uid: &str| paths.holds(uid);
            let cri = Cri::new(socket);
            cri.version().await.map_err(|source| Error::Runtime { endpoint: socket.clone(), source })?;
            let removed = remove_pods(&cri, is_ours).await;
            check_stopped(&cri, is_ours).await?;
            removed
        }
    };
    balsa_network::remove(&cni::network_config(config)).await;
    if let Err(error) = unmount(config) {
        warn!(%error, "a volume could not be unmounted");
    }
    if let Some(state) = unused_state {
        state.discard().await;
    }
    crate::resources::remove(config).await;
    Ok(removed)
}

/// What the agent and its containerd mount. Anything else below the node's folder, such as a disk for it, is the operator's.
fn unmount(config: &NodeConfig) -> std::io::Result<()> {
    let paths = config.paths();
    for uid in paths.try_pod_uids()? {
        mounts::unmount_below(&paths.pod(&uid))?;
    }
    mounts::unmount_below(&paths.csi_staging())?;
    if let RuntimeChoice::Supervised(containerd) = &config.runtime {
        containerd.mount_dirs().iter().try_for_each(|folder| mounts::unmount_below(folder))?;
    }
    Ok(())
}

/// The logs of this node's pods. To be called while the folders of the pods are there still, which tell whose they are.
#[doc(hidden)]
pub fn remove_pod_logs(config: &NodeConfig) {
    let paths = config.paths();
    paths.pod_uids().iter().for_each(|uid| paths.remove_logs(uid));
}

async fn remove_pods(runtime: &Cri, is_ours: impl Fn(&str) -> bool) -> usize {
    let mut sandboxes = match runtime.list_sandboxes(None).await {
        Ok(sandboxes) => sandboxes,
        Err(error) => {
            warn!(%error, "cannot list what runs");
            return 0;
        }
    };
    sandboxes.retain(|sandbox| is_ours(uid_of(sandbox)));
    let cgroups = cgroup::Hierarchy::detect();
    let removals = sandboxes.iter().map(|sandbox| async {
        let removed = match runtime.stop_sandbox(&sandbox.id).await {
            Ok(()) => runtime.remove_sandbox(&sandbox.id).await,
            failed => failed,
        };
        cgroups.remove_pod(uid_of(sandbox)).await;
        removed.map_err(|error| warn!(%error, sandbox = %sandbox.id, "not removed")).is_ok()
    });
    join_all(removals).await.into_iter().filter(|removed| *removed).count()
}

/// A wipe follows, and would delete the volumes of a pod that runs.
async fn check_stopped(runtime: &dyn Runtime, is_ours: impl Fn(&str) -> bool) -> Result<(), Error> {
    let refusal =
        |cause: String| Error::Flag(format!("{cause}: repeat the command, if necessary after a reboot"));
    let listed = runtime.list_sandboxes(None).await;
    let left =
        listed.map_err(|error| refusal(format!("the runtime does not say which pods run ({error})")))?;
    let runs =
        |sandbox: &&PodSandbox| sandbox.state() == PodSandboxState::SandboxReady && is_ours(uid_of(sandbox));
    match left.iter().filter(runs).count() {
        0 => Ok(()),
        count => Err(refusal(format!("the runtime did not stop {count} of the node's pods"))),
    }
}

fn uid_of(sandbox: &PodSandbox) -> &str {
    sandbox.metadata.as_ref().map_or("", |metadata| &metadata.uid)
}

#[cfg(test)]
mod tests {
    use balsa_wire::cri::{PodSandboxConfig, PodSandboxMetadata};

    use super::*;
    use crate::runtime::fake::Fake;

    #[tokio::test]
    async fn the_teardown_goes_on_only_if_the_runtime_shows_that_no_pod_runs() {
        let runtime = Fake::default();
        let metadata = Some(PodSandboxMetadata { uid: "u1".to_owned(), ..Default::default() });
        let id = runtime.run_sandbox(PodSandboxConfig { metadata, ..Default::default() }, "").await.unwrap();
        let refusal = async || check_stopped(&runtime, |_| true).await.unwrap_err().to_string();
        assert!(refusal().await.contains("did not stop 1"));
        check_stopped(&runtime, |uid| uid != "u1").await.unwrap();
        runtime.stop_sandbox(&id).await.unwrap();
        check_stopped(&runtime, |_| true).await.unwrap();
        runtime.break_verb("ListPodSandbox");
        assert!(refusal().await.contains("does not say"));
    }
}
