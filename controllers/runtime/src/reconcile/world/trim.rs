//! Makes objects small before they enter the World.
//!
//! Pods take most of the memory, and lose fields here. So a plan may patch a pod, but never write one back whole.

use balsa_client::Resource;
use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod, PodSpec, Volume};

/// An update without managedFields leaves those on the server as they are.
pub fn any<K: Resource>(object: &mut K) {
    object.metadata_mut().managed_fields = None;
    // A decoded list has room for four items, and one container takes kilobytes. A clone has no spare room.
    *object = object.clone();
}

/// Keeps every reference to a Secret, since the token cleaner deletes Secrets that no pod names.
pub fn pod(pod: &mut Pod) {
    if let Some(spec) = &mut pod.spec {
        spec.topology_spread_constraints = None;
        retain(&mut spec.volumes, |volume| !is_plain_files(volume));
        let volumes = spec.volumes.as_deref().unwrap_or_default();
        for one in spec.containers.iter_mut().chain(spec.init_containers.iter_mut().flatten()) {
            container(one, volumes);
        }
        if let Some(status) = &mut pod.status {
            let all = status.container_statuses.iter_mut().chain(&mut status.init_container_statuses);
            all.flatten().for_each(|one| container_status(one, spec));
        }
    }
    any(pod);
}

/// Whether the node makes the volume without a disk or a Secret.
fn is_plain_files(volume: &Volume) -> bool {
    let projected = volume.projected.as_ref();
    volume.empty_dir.is_some()
        || volume.host_path.is_some()
        || volume.config_map.is_some()
        || volume.downward_api.is_some()
        || projected.is_some_and(|all| all.sources.iter().flatten().all(|source| source.secret.is_none()))
}

fn container(one: &mut Container, volumes: &[Volume]) {
    (one.command, one.args, one.lifecycle, one.image_pull_policy) = (None, None, None, None);
    (one.liveness_probe, one.readiness_probe, one.startup_probe) = (None, None, None);
    (one.termination_message_path, one.termination_message_policy) = (None, None);
    retain(&mut one.env, |variable| {
        variable.value_from.as_ref().is_some_and(|from| from.secret_key_ref.is_some())
    });
    retain(&mut one.volume_mounts, |mount| volumes.iter().any(|volume| volume.name == mount.name));
}

fn container_status(status: &mut ContainerStatus, spec: &PodSpec) {
    (status.container_id, status.volume_mounts, status.user) = (None, None, None);
    (status.image, status.image_id) = Default::default();
    // Quotas need the actual resources only while a resize makes them differ from the wanted ones.
    let mut containers = spec.containers.iter().chain(spec.init_containers.iter().flatten());
    let wanted = containers.find(|one| one.name == status.name).and_then(|one| one.resources.as_ref());
    if wanted.is_some_and(|wanted| {
        status.resources.as_ref() == Some(wanted) && status.allocated_resources == wanted.requests
    }) {
        (status.resources, status.allocated_resources) = (None, None);
    }
}

fn retain<T>(list: &mut Option<Vec<T>>, keep: impl Fn(&T) -> bool) {
    list.iter_mut().for_each(|items| items.retain(&keep));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_keeps_its_secrets_its_claims_and_a_resize_in_progress() {
        let cpu = |amount| json!({ "requests": { "cpu": amount } });
        let mut trimmed: Pod = serde_json::from_value(json!({
            "spec": {
                "containers": [{
                    "name": "a", "command": ["dropped"], "resources": cpu("1"),
                    "env": [{ "name": "dropped" }, { "name": "b", "valueFrom": { "secretKeyRef": { "name": "kept" } } }],
                    "envFrom": [{ "secretRef": { "name": "kept" } }],
                    "volumeMounts": [{ "name": "dropped" }, { "name": "kept" }],
                }],
                "volumes": [
                    { "name": "dropped", "projected": { "sources": [{ "serviceAccountToken": {} }] } },
                    { "name": "c", "projected": { "sources": [{ "configMap": {} }, { "secret": { "name": "kept" } }] } },
                    { "name": "kept", "persistentVolumeClaim": {} },
                ],
            },
            "status": { "containerStatuses": [{ "name": "a", "imageID": "dropped", "resources": cpu("kept") }] },
        }))
        .unwrap();
        pod(&mut trimmed);
        let text = serde_json::to_string(&trimmed).unwrap();
        assert_eq!((text.matches("kept").count(), text.matches("dropped").count()), (6, 0), "{text}");
        assert_eq!(trimmed.spec.unwrap().containers.capacity(), 1);
    }
}
