//! Deletes this node's ResourceSlices of drivers that are gone, so that the scheduler stops sending pods for them.

use std::collections::{BTreeMap, BTreeSet};

use balsa_client::Error;
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::devices::Devices;
use crate::limits;

impl Devices {
    /// A driver has [`limits::PLUGIN_RETURN`] to come back after its own or the agent's restart.
    pub(in crate::devices) async fn wipe_slices(&self) {
        let Some(node) = &self.node_name else { return };
        let later = || Instant::now() + limits::PLUGIN_RETURN;
        let (mut changes, mut present) = (self.drivers.0.subscribe(), BTreeSet::new());
        // `None` stands for all drivers that this agent has not seen.
        let mut due: BTreeMap<Option<String>, Instant> = BTreeMap::from([(None, later())]);
        loop {
            let now: BTreeSet<_> =
                changes.borrow_and_update().iter().map(|driver| Some(driver.name.clone())).collect();
            due.extend(present.difference(&now).map(|lost| (lost.clone(), later())));
            due.retain(|name, _| !now.contains(name));
            present = now;
            let Some((next, at)) = due.clone().into_iter().min_by_key(|(_, at)| *at) else {
                changes.changed().await.ok();
                continue;
            };
            tokio::select! {
                _ = changes.changed() => continue,
                () = sleep_until(at) => due.remove(&next),
            };
            let is_due = |name: &str| {
                next.as_ref().map_or(!due.contains_key(&Some(name.to_owned())), |lost| lost == name)
            };
            if let Err(error) = self.delete_slices(node, is_due).await {
                warn!(%error, "ResourceSlices of absent drivers were not deleted; tried again");
                due.insert(next, later());
            }
        }
    }

    async fn delete_slices(&self, node: &str, is_due: impl Fn(&str) -> bool) -> Result<(), Error> {
        let slices = match self.link.resource_slices(node).await {
            Err(error) if error.is_not_found() || error.is_unknown_resource() => return Ok(()),
            listed => listed?,
        };
        for slice in slices {
            let (driver, name) = (slice.spec.driver, slice.metadata.name.unwrap_or_default());
            if is_due(&driver) && self.drivers.get(&driver).is_err() {
                self.link.delete_resource_slice(&name).await?;
                info!(driver, slice = name, "ResourceSlice of an absent driver deleted");
            }
        }
        Ok(())
    }
}
