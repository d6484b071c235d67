//! The health of a container's devices in its `allocatedResourcesStatus` (KEP-4680).

use k8s_openapi::api::core::v1::{Pod, PodStatus, ResourceHealth, ResourceStatus};

use super::Resources;
use crate::devices::records::Record;
use crate::devices::{Devices, claims};
use crate::limits;
use crate::pod::facts;

impl Devices {
    pub(crate) fn with_health(&self, pod: &Pod, mut status: PodStatus) -> PodStatus {
        for container in
            status.init_container_statuses.iter_mut().chain(&mut status.container_statuses).flatten()
        {
            container.allocated_resources_status = self.health(pod, &container.name);
        }
        status
    }

    /// Completes when `told` is out of date.
    pub(crate) async fn health_changed(&self, pod: &Pod, told: &PodStatus) {
        let (mut of_plugins, mut of_drivers) = (self.inventory.resources.subscribe(), self.drivers.health());
        let containers = || told.init_container_statuses.iter().chain(&told.container_statuses).flatten();
        while containers().all(|it| it.allocated_resources_status == self.health(pod, &it.name)) {
            tokio::select! {
                _ = of_plugins.changed() => {}
                _ = of_drivers.changed() => {}
            }
        }
        tokio::time::sleep(limits::DEVICE_HEALTH_PAUSE).await;
    }

    fn health(&self, pod: &Pod, name: &str) -> Option<Vec<ResourceStatus>> {
        let record = self.records.get(facts::uid(pod));
        let mut all = health(&record, name, &self.inventory.resources.borrow()).unwrap_or_default();
        if let Some(container) = facts::containers(pod).iter().find(|container| container.name == name) {
            all.extend(claims::health::statuses(
                &self.drivers.health().borrow(),
                &record.claims,
                pod,
                container,
            ));
        }
        (!all.is_empty()).then_some(all)
    }
}

fn health(record: &Record, container: &str, resources: &Resources) -> Option<Vec<ResourceStatus>> {
    let of_device = |name: &str, id: &String| {
        let health = resources
            .device(name, id)
            .map_or("Unknown", |it| if it.is_healthy { "Healthy" } else { "Unhealthy" });
        ResourceHealth { resource_id: id.clone(), health: Some(health.to_owned()), ..Default::default() }
    };
    let seat = record.seat(container).filter(|seat| !seat.devices.is_empty())?;
    let all = seat.devices.iter().map(|(name, ids)| ResourceStatus {
        name: name.clone(),
        resources: Some(ids.iter().map(|id| of_device(name, id)).collect()),
    });
    Some(all.collect())
}
