//! Computes the SELinux label with which a pod would mount each of its disks.

use std::collections::BTreeSet;

use balsa_controller_runtime::disk::{of_inline_volume, of_volume};
use balsa_controller_runtime::object::{name_of, namespace_of};
use balsa_controller_runtime::reconcile::world::World;
use k8s_openapi::api::core::v1::{Pod, PodSpec, Volume};

use super::disk;
use crate::storage::bound_volume;

/// User, role, type and level. All are empty if the volume is mounted without a label and relabelled file by file.
pub type Label = [String; 4];

pub struct Mount {
    /// The name in the pod.
    pub volume: String,
    pub disk: String,
    /// `None` if the containers ask for different labels.
    pub label: Option<Label>,
}

pub fn mounts(world: &World, pod: &Pod) -> Vec<Mount> {
    let Some(spec) = &pod.spec else { return Vec::new() };
    let policy = spec.security_context.as_ref().and_then(|context| context.se_linux_change_policy.as_deref());
    let mount = |volume: &Volume| {
        let disk = labelled_disk(world, pod, volume)?;
        let mut labels = container_labels(spec, &volume.name)?;
        let first = labels.pop_first().filter(|_| policy != Some("Recursive")).unwrap_or_default();
        Some(Mount { volume: volume.name.clone(), disk, label: labels.is_empty().then_some(first) })
    };
    spec.volumes.iter().flatten().filter_map(mount).collect()
}

/// The disk behind the volume, if it can be mounted with a label.
fn labelled_disk(world: &World, pod: &Pod, volume: &Volume) -> Option<String> {
    let claim = match &volume.persistent_volume_claim {
        Some(source) => source.claim_name.clone(),
        None if volume.ephemeral.is_some() => format!("{}-{}", name_of(&pod.metadata), volume.name),
        None => return of_inline_volume(volume),
    };
    let claim = world.volume_claims.get(namespace_of(&pod.metadata), &claim)?;
    let bound = bound_volume(world, &claim)?;
    let takes_labels =
        |name| world.csi_drivers.get("", name).is_some_and(|driver| driver.spec.se_linux_mount == Some(true));
    of_volume(&bound).filter(|_| disk::driver_of(&bound).is_none_or(takes_labels))
}

/// `None` if no container mounts the volume.
fn container_labels(spec: &PodSpec, volume: &str) -> Option<BTreeSet<Label>> {
    let of_pod = spec.security_context.as_ref().and_then(|context| context.se_linux_options.as_ref());
    let regular = spec.containers.iter().chain(spec.init_containers.iter().flatten());
    let regular = regular.map(|one| (&one.volume_mounts, &one.security_context));
    let ephemeral =
        spec.ephemeral_containers.iter().flatten().map(|one| (&one.volume_mounts, &one.security_context));
    let mut mounting = regular
        .chain(ephemeral)
        .filter(|(mounts, _)| mounts.iter().flatten().any(|mount| mount.name == volume))
        .peekable();
    mounting.peek()?;
    let options =
        mounting.filter_map(|(_, own)| own.as_ref().and_then(|own| own.se_linux_options.as_ref()).or(of_pod));
    Some(
        options
            .cloned()
            .map(|one| [one.user, one.role, one.type_, one.level].map(Option::unwrap_or_default))
            .collect(),
    )
}
