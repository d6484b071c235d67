//! Keeps running containers off the exclusive CPUs of others. It acts on changes only, and only under the static policy.

use std::collections::{HashMap, HashSet};

use balsa_wire::cri;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::warn;

use super::Devices;
use crate::placement::CpuSet;
use crate::pod::facts::{self, Pods};
use crate::pod::label;
use crate::{limits, runtime};

impl Devices {
    /// The pool may have changed while the container was being created.
    pub(crate) fn started(&self) {
        self.pool_is_stale.notify_one();
    }

    pub(super) fn shared_pool(&self) -> Option<CpuSet> {
        Some(
            self.placement
                .cpus
                .as_ref()?
                .shared(self.records.all().values().flat_map(|record| &record.seats)),
        )
    }

    pub(super) async fn keep_shared_pool(&self, mut pods: watch::Receiver<Pods>) {
        let mut in_force = HashMap::new();
        while let Some(shared) = self.shared_pool() {
            let ours = pods.borrow_and_update().values().map(|pod| facts::uid(pod).to_owned()).collect();
            let outcome = self.move_containers(&shared, &ours, &mut in_force).await;
            let has_failed = outcome
                .inspect_err(|error| warn!(%error, "a container's CPUs were not changed; tried again"))
                .is_err();
            sleep(limits::LEAST_PAUSE).await;
            tokio::select! {
                () = self.pool_is_stale.notified() => {}
                Ok(()) = pods.changed() => {}
                () = sleep(self.pool_retry), if has_failed => {}
            }
        }
    }

    /// `in_force` is by container id. A failure does not stop the others from being moved.
    async fn move_containers(
        &self,
        shared: &CpuSet,
        ours: &HashSet<String>,
        in_force: &mut HashMap<String, CpuSet>,
    ) -> runtime::Result<()> {
        let mut running = self.runtime.list_containers(None).await?;
        running.retain(|container| container.state() == cri::ContainerState::ContainerRunning);
        let (before, mut outcome) = (std::mem::take(in_force), Ok(()));
        for container in running {
            let Some(uid) = container.labels.get(label::POD_UID).filter(|uid| ours.contains(*uid)) else {
                continue;
            };
            let record = self.records.get(uid);
            let cpus = container.metadata.and_then(|it| record.seat(&it.name)?.own_cpus()).unwrap_or(shared);
            if before.get(&container.id) != Some(cpus) {
                // A runtime keeps the resources that are left at zero.
                let wanted =
                    cri::LinuxContainerResources { cpuset_cpus: cpus.to_string(), ..Default::default() };
                if let Err(error) = self.runtime.update_container(&container.id, wanted).await {
                    outcome = Err(error);
                    continue;
                }
            }
            in_force.insert(container.id, cpus.clone());
        }
        outcome
    }
}
