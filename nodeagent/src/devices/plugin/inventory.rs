//! The devices that plugins have listed, and their counts in the node's status.
//!
//! ```text
//! on disk ─► Awaited ─30 s─► Expired ─the Node shows 0─► forgotten
//! a list, in any state ─► Served ─the stream ends─► Lost ─5 min─► Expired
//! ```
//! Invariant: a resource's name is on disk while the Node has some of it. A restarted agent could not otherwise tell it
//! from a resource that an operator has added, and would start containers without their devices.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_machinery::Quantity;
use k8s_openapi::api::core::v1::NodeStatus;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as RawQuantity;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

use super::client::Plugin;
use crate::devices::wire::v1beta1::DeviceList;
use crate::error::Error;
use crate::limits;
use crate::placement::NodeMask;
use crate::pod::facts;
use crate::state_file;

pub struct Inventory {
    pub(super) resources: watch::Sender<Resources>,
    report_is_stale: Notify,
    file: PathBuf,
    saved: Mutex<Vec<String>>,
}

#[derive(Clone, Default)]
pub struct Resources(pub BTreeMap<String, Resource>);

#[derive(Clone)]
pub struct Resource {
    pub name: String,
    pub devices: Arc<BTreeMap<String, Device>>,
    state: State,
}

#[derive(Clone, Copy)]
pub struct Device {
    pub is_healthy: bool,
    pub nodes: NodeMask,
}

#[derive(Clone)]
enum State {
    Awaited { until: Instant },
    Served(Arc<Plugin>),
    Lost { until: Instant },
    Expired,
}

impl Resources {
    pub fn served(&self, name: &str) -> Result<(&Resource, &Plugin), String> {
        match self.0.get(name) {
            Some(resource @ Resource { state: State::Served(plugin), .. }) => Ok((resource, plugin)),
            _ => Err(format!("cannot allocate unregistered device {name}: its plugin must run on this node")),
        }
    }

    pub fn device(&self, name: &str, id: &str) -> Option<&Device> {
        self.0.get(name)?.devices.get(id)
    }
}

impl Resource {
    pub fn healthy(&self) -> impl Iterator<Item = (&String, NodeMask)> {
        self.devices.iter().filter(|(_, device)| device.is_healthy).map(|(id, device)| (id, device.nodes))
    }

    fn is_awaited(&self) -> bool {
        matches!(self.state, State::Awaited { .. })
    }

    fn expiry(&self) -> Option<Instant> {
        match self.state {
            State::Awaited { until } | State::Lost { until } => Some(until),
            State::Served(_) | State::Expired => None,
        }
    }
}

impl Inventory {
    pub fn new(root_dir: &Path) -> Self {
        let file = root_dir.join("device-resources.json");
        Self {
            resources: watch::Sender::default(),
            report_is_stale: Notify::new(),
            file,
            saved: Mutex::default(),
        }
    }

    /// Blocks.
    pub fn load(&self) -> Result<(), Error> {
        let names: Vec<String> = state_file::read(&self.file, crate::devices::DRAIN)?.unwrap_or_default();
        let state = State::Awaited { until: Instant::now() + limits::PLUGIN_RETURN };
        let awaited =
            |name: &String| Resource { name: name.clone(), devices: Arc::default(), state: state.clone() };
        self.resources
            .send_replace(Resources(names.iter().map(|name| (name.clone(), awaited(name))).collect()));
        *self.saved.lock() = names;
        Ok(())
    }

    pub fn snapshot(&self) -> Resources {
        self.resources.borrow().clone()
    }

    pub fn knows(&self, name: &str) -> bool {
        self.resources.borrow().0.contains_key(name)
    }

    /// Waits while the resource's plugin is expected back after a restart of the agent.
    pub async fn settled(&self, name: &str) {
        self.resources
            .subscribe()
            .wait_for(|all| !all.0.get(name).is_some_and(Resource::is_awaited))
            .await
            .ok();
    }

    /// Of two plugins for one resource, the newer counts.
    pub(super) fn update(&self, plugin: &Arc<Plugin>, list: DeviceList) {
        let devices = list.devices.into_iter().map(|device| {
            let nodes = device
                .topology
                .iter()
                .flat_map(|it| &it.nodes)
                .filter_map(|node| u16::try_from(node.id).ok());
            (device.id, Device { is_healthy: device.health == "Healthy", nodes: nodes.collect() })
        });
        let new = Resource {
            name: plugin.resource.clone(),
            devices: Arc::new(devices.collect()),
            state: State::Served(plugin.clone()),
        };
        self.change(|all| {
            if !all.served(&new.name).is_ok_and(|(_, other)| other.since > plugin.since) {
                all.0.insert(new.name.clone(), new);
            }
        });
    }

    pub(super) fn lose(&self, plugin: &Arc<Plugin>) {
        self.change(|all| {
            let is_its =
                |it: &&mut Resource| matches!(&it.state, State::Served(other) if Arc::ptr_eq(other, plugin));
            if let Some(resource) = all.0.get_mut(&plugin.resource).filter(is_its) {
                resource.state = State::Lost { until: Instant::now() + limits::DEVICE_GRACE };
                Arc::make_mut(&mut resource.devices)
                    .values_mut()
                    .for_each(|device| device.is_healthy = false);
            }
        });
    }

    /// Never returns.
    pub async fn expire(&self) {
        let mut changes = self.resources.subscribe();
        loop {
            let next = changes.borrow_and_update().0.values().filter_map(Resource::expiry).min();
            let Some(next) = next else {
                changes.changed().await.ok();
                continue;
            };
            if timeout_at(next, changes.changed()).await.is_err() {
                self.change(|all| {
                    let due = all.0.values_mut().filter(|it| it.expiry() == Some(next));
                    due.for_each(|it| (it.state, it.devices) = (State::Expired, Arc::default()));
                });
            }
        }
    }

    /// Completes when `report` should run again.
    pub async fn changed(&self) {
        self.report_is_stale.notified().await;
        sleep(limits::LEAST_PAUSE).await;
    }

    /// Adds capacity and allocatable to the node's next status. `held` is the status that the API server has.
    pub async fn report(&self, status: &mut NodeStatus, held: Option<&NodeStatus>) {
        let is_shown = |name: &str| {
            facts::quantity(held.and_then(|it| it.capacity.as_ref()), name).is_some_and(|it| !it.is_zero())
        };
        self.resources.send_if_modified(|all| {
            all.0.retain(|name, resource| !matches!(resource.state, State::Expired) || is_shown(name));
            false
        });
        let Resources(resources) = self.snapshot();
        let saved = self.save(resources.keys().cloned().collect()).await;
        let quantity = |count: usize| RawQuantity(Quantity::from_units(count as i64).to_string());
        for (name, resource) in resources.into_iter().filter(|(name, _)| saved.contains(name)) {
            let allocatable = status.allocatable.get_or_insert_default();
            if resource.is_awaited() {
                // The patch leaves the old numbers alone.
                allocatable.remove(&name);
            } else {
                allocatable.insert(name.clone(), quantity(resource.healthy().count()));
                status.capacity.get_or_insert_default().insert(name, quantity(resource.devices.len()));
            }
        }
    }

    /// Returns the names that are on disk.
    async fn save(&self, names: Vec<String>) -> Vec<String> {
        if *self.saved.lock() != names {
            let file = self.file.clone();
            let write =
                balsa_base::task::spawn_blocking(move || state_file::write(&file, &names).map(|()| names));
            match write.await.unwrap_or_else(|error| Err(error.into())) {
                Ok(names) => *self.saved.lock() = names,
                Err(error) => {
                    warn!(file = %self.file.display(), %error, "new devices are not offered until this file can be written")
                }
            }
        }
        self.saved.lock().clone()
    }

    fn change(&self, change: impl FnOnce(&mut Resources)) {
        self.resources.send_modify(change);
        self.report_is_stale.notify_one();
    }
}
