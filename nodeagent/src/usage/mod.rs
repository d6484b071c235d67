//! Reports the resource usage of the node, its pods and their volumes.
//!
//! Everything is measured when a request asks for it. `snapshot` asks the runtime, `kernel` adds to that, and `summary`
//! and `cadvisor` are two formats of the result, for `/stats/summary` and `/metrics/cadvisor`.

mod cadvisor;
mod cgroup;
mod kernel;
pub mod resource_metrics;
mod snapshot;
pub mod stats;
mod summary;
mod volume_metrics;

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;

use crate::pod::facts::Pods;
use crate::worker::task::Shared;
use cgroup::Figure;
use snapshot::Snapshot;

pub struct Usage {
    shared: Arc<Shared>,
    /// By cgroup: the time of the last summary and the processor time used until then, in nanoseconds.
    earlier: Mutex<HashMap<String, (i128, u64)>>,
}

impl Usage {
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { shared, earlier: Mutex::default() }
    }

    pub(crate) async fn summary(&self, pods: Pods) -> Result<Value, String> {
        let mut snapshot = self.snapshot(pods).await?;
        self.add_rates(&mut snapshot);
        if let (Some(space), Ok(used)) =
            (&mut snapshot.image_fs, self.shared.runtime.image_fs_used_bytes().await)
        {
            space.used_bytes = used;
        }
        for volume in self.shared.volumes.usage(|_| true).await {
            if let Some(pod) = snapshot.pods.get_mut(&volume.of.pod_uid) {
                pod.volumes.push(volume);
            }
        }
        Ok(summary::render(&snapshot, &self.shared.node.node_name))
    }

    pub(crate) async fn cadvisor(&self, pods: Pods) -> Result<String, String> {
        Ok(cadvisor::render(&self.snapshot(pods).await?, Timestamp::now()))
    }

    pub(crate) async fn volume_metrics(&self) -> String {
        volume_metrics::render(&self.shared.volumes.usage(|volume| volume.claim.is_some()).await)
            + &volume_metrics::render_counts(self.shared.volumes.plugins())
    }

    async fn snapshot(&self, pods: Pods) -> Result<Snapshot, String> {
        let shared = self.shared.clone();
        let mut snapshot =
            Snapshot::of_runtime(shared.runtime.as_ref()).await.map_err(|it| it.to_string())?;
        let image_fs = shared.runtime.image_fs_path().await.unwrap_or_else(|| shared.paths.root_dir.clone());
        let container_fs = shared.runtime.container_fs().await;
        let read = balsa_base::task::spawn_blocking(move || {
            kernel::add(&mut snapshot, &shared, &pods, &image_fs, container_fs.as_ref());
            snapshot
        });
        read.await.map_err(|it| it.to_string())
    }

    /// A rate is the average since the last summary, or since the start.
    fn add_rates(&self, snapshot: &mut Snapshot) {
        let (now, mut kept) = (Timestamp::now().as_nanosecond(), self.earlier.lock());
        let earlier = std::mem::take(&mut *kept);
        let of_pods =
            snapshot.pods.values_mut().flat_map(|pod| pod.containers.values_mut().chain([&mut pod.whole]));
        for unit in of_pods.chain([&mut snapshot.node, &mut snapshot.all_pods]) {
            let Some(used) = unit.counters.get(Figure::Cpu) else { continue };
            let (since, before) =
                earlier.get(&unit.cgroup).copied().unwrap_or((unit.started_nanos.into(), 0));
            let rate = (i128::from(used.saturating_sub(before)) * 1_000_000_000).checked_div(now - since);
            unit.counters.set(Figure::NanoCores, rate.and_then(|rate| rate.try_into().ok()));
            kept.insert(unit.cgroup.clone(), (now, used));
        }
    }
}
