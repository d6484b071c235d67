//! The steps of a pod's volumes that need the runtime, the cgroups or the event recorder too.

use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;

use super::task::Shared;
use crate::event::Level;
use crate::limits;
use crate::pod::facts;
use crate::volume::{Reason, image};

/// Refreshes the named CSI volumes until it is dropped. It runs beside the worker, which a slow driver must not hold up.
pub async fn keep_current(shared: Arc<Shared>, pod: Arc<Pod>, names: BTreeSet<String>) {
    let volumes: Vec<_> =
        facts::spec(&pod).volumes.iter().flatten().filter(|it| names.contains(&it.name)).collect();
    loop {
        tokio::time::sleep(limits::RESYNC).await;
        for volume in &volumes {
            let (level, reason, outcome) = match shared.volumes.refresh_csi(&pod, volume).await {
                Ok(false) => continue,
                Ok(true) => (Level::Normal, "FileSystemResizeSuccessful", "was expanded".to_owned()),
                Err(error @ Reason::Driver { call: "NodeExpandVolume", .. }) => {
                    (Level::Warning, "VolumeResizeFailed", format!("was not expanded: {error}"))
                }
                Err(error) => (Level::Warning, "FailedMount", format!("was not refreshed: {error}")),
            };
            shared.events.pod(&pod, level, reason, format!("Volume {:?} {outcome}", volume.name));
        }
    }
}

/// Drops the volumes that no container uses. As with the kubelet, they are not mounted, and cannot hold the pod up.
pub fn with_used_volumes(pod: &Arc<Pod>) -> Arc<Pod> {
    let (used, mut pod) = (used_volumes(pod), pod.clone());
    if facts::spec(&pod).volumes.iter().flatten().any(|volume| !used.contains(&volume.name)) {
        let volumes = Arc::make_mut(&mut pod).spec.iter_mut().flat_map(|spec| &mut spec.volumes);
        volumes.for_each(|volumes| volumes.retain(|volume| used.contains(&volume.name)));
    }
    pod
}

pub fn used_volumes(pod: &Pod) -> BTreeSet<String> {
    let (ephemeral, mut names) = (facts::ephemeral_containers(pod).collect::<Vec<_>>(), BTreeSet::new());
    for container in facts::all_containers(pod).chain(&ephemeral) {
        names.extend(container.volume_mounts.iter().flatten().map(|it| &it.name));
        names.extend(container.volume_devices.iter().flatten().map(|it| &it.name));
        let files =
            container.env.iter().flatten().filter_map(|it| it.value_from.as_ref()?.file_key_ref.as_ref());
        names.extend(files.map(|it| &it.volume_name));
    }
    facts::spec(pod)
        .volumes
        .iter()
        .flatten()
        .map(|it| &it.name)
        .filter(|name| names.contains(name))
        .cloned()
        .collect()
}

/// Frees the devices, the cgroup and the volumes of a pod of which nothing runs.
pub async fn release(shared: &Shared, uid: &str) -> Result<(), String> {
    shared.devices.release(uid).await?;
    shared.cgroup_tree().remove_pod(uid).await;
    crate::observe::probe_metrics::forget(uid);
    super::confinement::id_ranges::release(&shared.paths, uid).await;
    let failed = |error: Reason| format!("UnmountVolume.TearDown failed: {error}");
    image::tear_down(&shared.volumes, shared.runtime.as_ref(), uid).await.map_err(failed)?;
    shared.volumes.release(uid).await.map_err(failed)
}

/// Also removes the pod's folder. That comes last, because the folder proves that the rest was ours.
pub async fn remove(shared: &Arc<Shared>, uid: &str) -> Result<(), String> {
    release(shared, uid).await?;
    let held = shared.volumes.locks.hold(uid).await;
    let (shared, uid) = (shared.clone(), uid.to_owned());
    held.blocking(move || {
        crate::pod::log_links::remove(&shared.paths, &uid);
        shared.volumes.remove(&uid)
    })
    .await
    .map_err(|error| format!("remove volumes: {error}"))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    #[test]
    fn only_volumes_that_a_container_names_are_mounted() {
        let pod = json!({ "spec": {
            "volumes": [{ "name": "unused" }, { "name": "disk" }, { "name": "late" }],
            "containers": [{ "volumeDevices": [{ "name": "disk" }] }],
            "ephemeralContainers": [{ "volumeMounts": [{ "name": "late" }] }],
        } });
        let used = super::with_used_volumes(&std::sync::Arc::new(from_value(pod).unwrap()));
        assert_eq!(json!(*used)["spec"]["volumes"], json!([{ "name": "disk" }, { "name": "late" }]));
    }
}
