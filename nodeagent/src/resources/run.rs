//! Starts the tasks, and removes what they leave on the machine.

use std::sync::Arc;

use futures::FutureExt;
use k8s_openapi::api::core::v1::Node;
use tokio::sync::watch;

use crate::admission::Ledger;
use crate::cgroup::{self, Tree, allocatable};
use crate::config::Config;
use crate::error::Error;
use crate::event::Level;
use crate::eviction::{signals, storage_limits};
use crate::image_gc::Collector;
use crate::node::capacity::Capacity;
use crate::node::ready::Readiness;
use crate::pod::dispatch::Pods;
use crate::pod::worker::Shared;
use crate::shutdown::{DelayFile, Inhibitor};

/// Refuses reservations that leave nothing for pods.
pub fn check_capacity(config: &Config) -> Result<(), Error> {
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
    config: &Config,
    shared: &Arc<Shared>,
    ledger: Ledger,
    pods: &watch::Receiver<Pods>,
    mut readiness: watch::Receiver<Readiness>,
) -> (impl Future<Output = ()> + use<>, watch::Receiver<Readiness>) {
    let mut tasks = vec![Collector::new(config, shared.clone(), pods.clone()).run(ledger.clone()).boxed()];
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
            Inhibitor::new(config, shared.clone(), ledger, pods.clone()).run(of_runtime, of_node).boxed(),
        );
    }
    (futures::future::join_all(tasks).map(drop), readiness)
}

/// For `balsa down`, after the pods have ended.
pub async fn remove(config: &Config) {
    cgroup::root::remove(config).await;
    DelayFile::of(&config.root_dir).remove().await;
}

fn most_pids() -> u64 {
    signals::pids().map_or(u64::MAX, |(_, most)| most)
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
