//! Keeps the groups above the pods: the limits of `/kubepods` and of the reserved groups, and the weights of the classes.
//!
//! Guaranteed pods lie beside the two class groups. So `burstable` weighs as much as its pods request, and `besteffort` has the
//! least weight there is. Nothing is written again until the admitted pods change.

use std::io;
use std::sync::Arc;

use futures::future::join_all;
use tokio::time::sleep;
use tracing::warn;

use crate::admission::Ledger;
use crate::cgroup::settings::{Enforced, Reservation};
use crate::cgroup::{BEST_EFFORT, BURSTABLE, Driver, Hierarchy, KUBEPODS, Limit, Settings, Tree};
use crate::event::Level;
use crate::host::capacity::{Capacity, Reserved};
use crate::pod::facts::QosClass::{Burstable, Guaranteed};
use crate::pod::resources;
use crate::worker::task::Shared;
use crate::{limits, metrics};

/// Runs until it is dropped.
pub async fn run(shared: Arc<Shared>, ledger: Ledger, of_pods: Vec<Limit>) {
    let (tree, settings) = (shared.cgroup_tree(), &shared.cgroup_settings);
    let pods = enforce(&shared, "Updated Node Allocatable limit across pods".to_owned(), || {
        tree.ensure(KUBEPODS, of_pods.clone())
    });
    let enforced = [("kube", &settings.kube), ("system", &settings.system)]
        .into_iter()
        .filter(|(_, it)| it.enforced.is_some());
    let daemons = join_all(enforced.map(|(name, reservation)| {
        let done = format!("Updated limits on {name} reserved cgroup {}", reservation.cgroup);
        enforce(&shared, done, || limit_daemons(&tree, reservation))
    }));
    tokio::join!(pods, daemons, weigh_classes(&tree, &ledger), protect_classes(&tree, &ledger, settings));
}

/// The limits of `/kubepods`. The eviction threshold is not taken off, so that eviction comes before the OOM killer.
pub fn of_pods(settings: &Settings, capacity: Capacity, reserved: Reserved, most_pids: u64) -> Vec<Limit> {
    let (reserved, pids) = match settings.limits_pods {
        true => (reserved, settings.kube.pids + settings.system.pids),
        false => (Reserved::default(), 0),
    };
    let left = |all: u64, taken: u64| (taken > 0).then(|| all.saturating_sub(taken));
    vec![
        shares(capacity.cpu_millis - reserved.cpu_millis),
        Limit::MemoryBytes(left(
            capacity.memory_bytes.cast_unsigned(),
            reserved.memory_bytes.cast_unsigned(),
        )),
        Limit::Pids(left(most_pids, pids)),
    ]
}

/// A resource that is not reserved keeps the operator's own limit.
fn of_daemons(reservation: &Reservation) -> Vec<Limit> {
    let Reserved { cpu_millis, memory_bytes, .. } = reservation.amounts;
    let is_all = reservation.enforced == Some(Enforced::All);
    let limits = [
        (cpu_millis > 0, shares(cpu_millis)),
        (is_all && memory_bytes > 0, Limit::MemoryBytes(Some(memory_bytes.cast_unsigned()))),
        (is_all && reservation.pids > 0, Limit::Pids(Some(reservation.pids))),
    ];
    limits.into_iter().filter_map(|(is_set, limit)| is_set.then_some(limit)).collect()
}

fn shares(millis: i64) -> Limit {
    Limit::CpuShares(resources::shares(millis).cast_unsigned())
}

async fn limit_daemons(tree: &Tree, reservation: &Reservation) -> io::Result<()> {
    let is_unit = tree.driver == Driver::Systemd && reservation.cgroup.contains('.');
    let path = if is_unit { reservation.cgroup.clone() } else { tree.driver.path(&reservation.cgroup) };
    if !tokio::fs::try_exists(tree.hierarchy.group("memory", &path)).await? {
        return Err(io::Error::other(format!("the reserved cgroup {path} does not exist; create it")));
    }
    let mut limits = of_daemons(reservation);
    let bytes = reservation.amounts.memory_bytes.cast_unsigned();
    if tree.hierarchy == Hierarchy::V2 && limits.contains(&Limit::MemoryBytes(Some(bytes))) {
        limits.push(Limit::MemoryMin(bytes));
    }
    tree.ensure_path(path, limits).await
}

async fn enforce<F: Future<Output = io::Result<()>>>(shared: &Shared, done: String, attempt: impl Fn() -> F) {
    while let Err(error) = attempt().await {
        warn!(%error, "a limit of enforceNodeAllocatable was not set; tried again each minute");
        let message = format!("Failed to update Node Allocatable Limits: {error}");
        shared.node_event(Level::Warning, "FailedNodeAllocatableEnforcement", message);
        sleep(limits::RESYNC).await;
    }
    shared.node_event(Level::Normal, "NodeAllocatableEnforced", done);
}

async fn weigh_classes(tree: &Tree, ledger: &Ledger) {
    let mut written = None;
    loop {
        let [millis] = ledger.requests_other_than([(Burstable, "cpu")], written).await;
        let best_effort = tree.ensure(BEST_EFFORT, vec![shares(0)]).await;
        match tree.ensure(BURSTABLE, vec![shares(millis)]).await.and(best_effort) {
            Ok(()) => written = Some([millis]),
            Err(error) => {
                warn!(%error, "the weights of the pod classes were not set; tried again each minute");
                sleep(limits::RESYNC).await;
            }
        }
        sleep(limits::CLASS_WEIGHTS).await;
    }
}

/// A group's memory is protected only as far as its parents' is. So zeros here undo an earlier policy for all pods.
async fn protect_classes(tree: &Tree, ledger: &Ledger, settings: &Settings) {
    let (reserves, mut written) = (settings.memory_qos.reserves(), None);
    while tree.hierarchy == Hierarchy::V2 && (reserves || written.is_none()) {
        let requests =
            ledger.requests_other_than([(Guaranteed, "memory"), (Burstable, "memory")], written).await;
        let [hard, soft] = requests.map(|bytes| if reserves { bytes.cast_unsigned() } else { 0 });
        let of_all = tree.ensure(KUBEPODS, vec![Limit::MemoryMin(hard + soft), Limit::MemoryLow(soft)]).await;
        match tree.ensure(BURSTABLE, vec![Limit::MemoryLow(soft)]).await.and(of_all) {
            Ok(()) => {
                written = Some(requests);
                metrics::protected_memory(hard, soft);
            }
            Err(error) => {
                warn!(%error, "cannot set the memory protection of the QoS classes; retrying in a minute");
                sleep(limits::RESYNC).await;
            }
        }
        sleep(limits::CLASS_WEIGHTS).await;
    }
}

#[cfg(test)]
mod tests {
    use super::Limit::{CpuShares, MemoryBytes, Pids};
    use super::*;

    #[test]
    fn pods_and_daemons_get_their_parts() {
        let capacity = Capacity { cpu_millis: 4000, memory_bytes: 1000, ..Capacity::default() };
        let (mut settings, mut reserved) = (Settings::default(), Reserved::default());
        let unlimited = [CpuShares(4096), MemoryBytes(None), Pids(None)];
        assert_eq!(of_pods(&settings, capacity, reserved, 50), unlimited);
        let list =
            [("cpu", "1"), ("memory", "100"), ("pid", "10")].map(|(name, it)| (name.into(), it.into()));
        settings.kube.set_amounts(&list.into(), &mut reserved).unwrap();
        assert_eq!(
            of_pods(&settings, capacity, reserved, 50),
            [CpuShares(3072), MemoryBytes(Some(900)), Pids(Some(40))]
        );
        settings.enforce(&["kube-reserved".into()]).unwrap();
        assert_eq!(of_pods(&settings, capacity, reserved, 50), unlimited);
        assert_eq!(of_daemons(&settings.kube), [CpuShares(1024), MemoryBytes(Some(100)), Pids(Some(10))]);
        settings.enforce(&["kube-reserved-compressible".into()]).unwrap();
        assert_eq!(of_daemons(&settings.kube), [CpuShares(1024)]);
    }
}
