//! Names and numbers of a set's pods, and what a new one looks like.

use balsa_controller_runtime::object::{name_of, namespace_of};
use balsa_machinery::labels::matches;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaimVolumeSource, Pod, PodTemplateSpec, Volume};

use super::claims::claim_name;
use crate::workloads::revision::HASH;
use crate::workloads::template::pod_from;

pub const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
const POD_INDEX: &str = "apps.kubernetes.io/pod-index";

/// `web-3` is number 3 of `web`.
pub fn ordinal_of(set: &str, pod: &str) -> Option<i32> {
    let number = pod.strip_prefix(set)?.strip_prefix('-')?;
    let is_plain = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    number.parse().ok().filter(|_| is_plain)
}

pub fn pod_name(set: &StatefulSet, ordinal: i32) -> String {
    format!("{}-{ordinal}", name_of(&set.metadata))
}

/// Whether the set controls the pod or would adopt it: by its labels and its name.
pub fn belongs(set: &StatefulSet, pod: &Pod) -> bool {
    let spec = &set.spec;
    namespace_of(&set.metadata) == namespace_of(&pod.metadata)
        && ordinal_of(name_of(&set.metadata), name_of(&pod.metadata)).is_some()
        && matches(&spec.selector, pod.metadata.labels.as_ref())
}

/// The ordinals that a set wants.
pub fn wanted(set: &StatefulSet) -> std::ops::Range<i32> {
    let start = set.spec.ordinals.as_ref().and_then(|ordinals| ordinals.start).unwrap_or(0);
    start..start.saturating_add(set.spec.replicas.unwrap_or(1).max(0))
}

/// A pod of `template`, which is that of the revision.
pub fn new_pod(set: &StatefulSet, template: &PodTemplateSpec, revision: &str, ordinal: i32) -> Pod {
    let name = pod_name(set, ordinal);
    let mut pod = pod_from(set, template);
    pod.metadata.generate_name = None;
    let labels = pod.metadata.labels.get_or_insert_default();
    labels.insert(POD_NAME.to_owned(), name.clone());
    labels.insert(POD_INDEX.to_owned(), ordinal.to_string());
    labels.insert(HASH.to_owned(), revision.to_owned());
    let spec = pod.spec.get_or_insert_default();
    spec.hostname = Some(name.clone());
    spec.subdomain = set.spec.service_name.clone().filter(|name| !name.is_empty());
    spec.volumes = Some(volumes(set, spec.volumes.take().unwrap_or_default(), ordinal));
    spec.volumes = spec.volumes.take().filter(|volumes| !volumes.is_empty());
    pod.metadata.name = Some(name);
    pod
}

/// The claims of the pod take the places of volumes with their names.
fn volumes(set: &StatefulSet, given: Vec<Volume>, ordinal: i32) -> Vec<Volume> {
    let templates = set.spec.volume_claim_templates.iter().flatten();
    let mut volumes: Vec<Volume> = templates
        .map(|template| Volume {
            name: name_of(&template.metadata).to_owned(),
            persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
                claim_name: claim_name(set, template, ordinal),
                read_only: None,
            }),
            ..Volume::default()
        })
        .collect();
    let others = given.into_iter().filter(|volume| !volumes.iter().any(|own| own.name == volume.name));
    let others: Vec<Volume> = others.collect();
    volumes.extend(others);
    volumes
}

#[cfg(test)]
mod tests {
    use super::ordinal_of;

    #[test]
    fn names_have_numbers() {
        assert_eq!(ordinal_of("web", "web-3"), Some(3));
        for stranger in ["web", "web-", "web-a", "web-+3", "web-3-1", "other-3"] {
            assert_eq!(ordinal_of("web", stranger), None, "{stranger}");
        }
    }
}
