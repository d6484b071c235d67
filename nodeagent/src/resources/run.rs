//! Starts the tasks, and removes what they leave on the machine.

use std::sync::Arc;

use futures::FutureExt;
use tokio::sync::watch;

use super::allocatable;
use crate::admission::Ledger;
use crate::cgroup;
use crate::config::NodeConfig;
use crate::error::Error;
use crate::eviction::storage_limits;
use crate::host::capacity::Capacity;
use crate::host::signals;
use crate::image_gc::Collector;
use crate::node::ready::Readiness;
use crate::pod::facts::Pods;
use crate::shutdown::{DelayFile, Inhibitor};
use crate::worker::task::Shared;

/// Refuses reservations that leave nothing for pods.
pub fn check_capacity(config: &NodeConfig) -> Result<(), Error> {
    let (capacity, cgroups) = (Capacity::read(&config.root_dir, config.max_pods), &config.resources.cgroups);
    let resources = [
        ("cpu", config.reserved.cpu_millis > capacity.cpu_millis),
        ("memory", config.reserved.memory_bytes >= capacity.memory_bytes.max(1)),
        ("pid", cgroups.kube.pids + cgroups.system.pids >= most_pids()),
    ];
    match resources.iter().find(|(_, is_used_up)| *is_used_up) {
        Some((name, _)) => Err(Error::Flag(format!(
            "kubeReserved and systemReserved take all {name} of this machine: lower them"
        ))),
        None => Ok(()),
    }
}

/// Returns the tasks, which run until they are dropped, and the node's readiness, which a shutdown ends.
pub fn start(
    config: &NodeConfig,
    shared: &Arc<Shared>,
    ledger: Ledger,
    pods: &watch::Receiver<Pods>,
    mut readiness: watch::Receiver<Readiness>,
) -> (impl Future<Output = ()> + use<>, watch::Receiver<Readiness>) {
    let mut tasks =
        vec![Collector::new(config.image_gc(), shared.clone(), pods.clone()).run(ledger.clone()).boxed()];
    if config.resources.eviction.enforces_storage_limits {
        tasks.push(storage_limits::run(shared.clone(), ledger.clone(), pods.clone()).boxed());
    }
    if shared.cgroups.is_writable() {
        let capacity = Capacity::read(&config.root_dir, config.max_pods);
        let limits = allocatable::of_pods(&config.resources.cgroups, capacity, config.reserved, most_pids());
        tasks.push(allocatable::run(shared.clone(), ledger.clone(), limits).boxed());
    }
    if !config.resources.shutdown.period().is_zero() {
        let of_node = watch::Sender::new(readiness.borrow().clone());
        let of_runtime = std::mem::replace(&mut readiness, of_node.subscribe());
        tasks.push(
            Inhibitor::new(config.resources.shutdown.clone(), shared.clone(), ledger, pods.clone())
                .run(of_runtime, of_node)
                .boxed(),
        );
    }
    (futures::future::join_all(tasks).map(drop), readiness)
}

/// For `balsa down`, after the pods have ended.
pub async fn remove(config: &NodeConfig) {
    cgroup::root::remove(&config.paths()).await;
    DelayFile::of(&config.root_dir).remove().await;
}

fn most_pids() -> u64 {
    signals::pids().map_or(u64::MAX, |(_, most)| most)
}
