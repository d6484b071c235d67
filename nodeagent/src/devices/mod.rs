//! Assigns devices, resource claims, exclusive CPUs and NUMA memory to pods.
//!
//! | a pod's step | call | file |
//! |---|---|---|
//! | admission | `admit` | `admit`, with `crate::placement` and `plugin` |
//! | before each sandbox | `prepare_claims` | `claims` |
//! | before and after each container's start | `equip`, `started` | `equip`, `shared_pool` |
//! | nothing of it runs | `release` | this one |
//!
//! Invariants: an assignment is on disk before a container uses it, and a claim before its driver is called. A container
//! that cannot have its devices does not start. A pod that needs none of this waits for no plugin and has no record.

mod admit;
mod claims;
mod equip;
mod plugin;
mod pod_resources;
mod records;
mod shared_pool;

#[cfg(test)]
mod devices_test;
#[cfg(test)]
mod test_plugin;
#[cfg(test)]
mod testing;

/// The remedy for a damaged state file.
const DRAIN: &str =
    "remove the file, and then drain this node, because it no longer knows which devices are in use";

mod wire {
    pub mod v1beta1 {
        tonic::include_proto!("v1beta1");
    }
    pub mod v1 {
        tonic::include_proto!("v1");
    }
    pub mod dra {
        pub mod health {
            tonic::include_proto!("dra_health");
        }
        pub mod v1 {
            tonic::include_proto!("k8s.io.kubelet.pkg.apis.dra.v1");
        }
        pub mod v1beta1 {
            tonic::include_proto!("k8s.io.kubelet.pkg.apis.dra.v1beta1");
        }
    }
}

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, Notify, watch};

use crate::api_link::ApiLink;
use crate::error::Error;
use crate::host::capacity::Capacity;
use crate::host::capacity::Reserved;
use crate::host::thresholds::Thresholds;
use crate::limits;
use crate::placement::settings::Settings;
use crate::placement::{Machine, Placement, Withheld};
use crate::plugins::registry::Handler;
use crate::pod::facts::Pods;
use crate::pod::paths::Paths;
use crate::runtime::Runtime;
use crate::volume::locks::Locks;
pub(crate) use claims::is_claimed;
use plugin::Inventory;
use records::Records;

pub(crate) struct Config {
    pub paths: Paths,
    pub placement: Settings,
    pub reserved: Reserved,
    pub thresholds: Thresholds,
    /// `None` without a control plane.
    pub node_name: Option<String>,
}

pub struct Devices {
    paths: Paths,
    link: Arc<dyn ApiLink>,
    runtime: Arc<dyn Runtime>,
    pub(crate) placement: Placement,
    pub(crate) inventory: Arc<Inventory>,
    drivers: claims::Drivers,
    records: Records,
    /// Pods are placed one at a time.
    turn: Mutex<()>,
    /// By claim uid. A pod's lock in `records` is taken first.
    claim_locks: Locks,
    pool_is_stale: Notify,
    pool_retry: Duration,
    /// `None` without a control plane.
    node_name: Option<String>,
}

impl Devices {
    /// Has no policies, and reads nothing from disk.
    pub fn new(paths: Paths, link: Arc<dyn ApiLink>, runtime: Arc<dyn Runtime>) -> Self {
        Self {
            inventory: Arc::new(Inventory::new(&paths.root_dir)),
            records: Records::new(paths.clone()),
            paths,
            link,
            runtime,
            placement: Placement::default(),
            drivers: claims::Drivers::default(),
            turn: Mutex::default(),
            claim_locks: Locks::default(),
            pool_is_stale: Notify::new(),
            pool_retry: limits::CPU_POOL_RETRY,
            node_name: None,
        }
    }

    /// Checks the settings against the machine, and reads the state of the last agent.
    pub(crate) async fn open(
        config: Config,
        link: Arc<dyn ApiLink>,
        runtime: Arc<dyn Runtime>,
    ) -> Result<Self, Error> {
        let open = move || {
            let devices = Self {
                placement: read_placement(&config).map_err(Error::Flag)?,
                pool_retry: config.placement.reconcile_period.unwrap_or(limits::CPU_POOL_RETRY),
                node_name: config.node_name,
                ..Self::new(config.paths, link, runtime)
            };
            devices.records.load()?;
            devices.inventory.load()?;
            Ok(devices)
        };
        balsa_base::task::spawn_blocking(open).await.expect("reading files does not panic")
    }

    /// Serves the sockets and keeps the timers. Never returns.
    pub(crate) async fn run(self: Arc<Self>, pods: watch::Receiver<Pods>) {
        tokio::join!(
            plugin::serve(self.inventory.clone(), &self.paths.root_dir),
            self.inventory.expire(),
            pod_resources::serve(self.clone(), pods.clone()),
            self.keep_shared_pool(pods),
            self.wipe_slices(),
        );
    }

    pub(crate) fn handlers(&self) -> Vec<&dyn Handler> {
        vec![&self.drivers, &self.inventory]
    }

    pub(crate) fn holds(&self, uid: &str) -> bool {
        self.records.all().contains_key(uid)
    }

    /// Frees all that the pod has. Its seats are free even if a driver fails to unprepare a claim.
    pub(crate) async fn release(&self, uid: &str) -> Result<(), String> {
        if !self.holds(uid) {
            return Ok(());
        }
        let record = self.records.lock(uid).await;
        record.edit(|record| record.seats.clear());
        self.pool_is_stale.notify_one();
        self.unprepare_claims(&record).await?;
        record.remove().await
    }
}

fn read_placement(config: &Config) -> Result<Placement, String> {
    if !config.placement.needs_layout() {
        return Ok(Placement::default());
    }
    let memory = Capacity::read(&config.paths.root_dir, 0).memory_bytes.cast_unsigned();
    let threshold = config.thresholds.memory_available.map_or(0, |threshold| threshold.of(memory));
    let withheld = Withheld {
        cpu_millis: config.reserved.cpu_millis.cast_unsigned(),
        memory_bytes: config.reserved.memory_bytes.cast_unsigned().saturating_add(threshold),
    };
    Placement::new(&config.placement, Machine::read(Path::new("/sys/devices/system"), memory)?, &withheld)
}
