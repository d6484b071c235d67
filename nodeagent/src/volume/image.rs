//! image: the files of a container image, mounted read-only once for each pod.

use std::path::PathBuf;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, Pod};

use super::{Reason, Volumes, entries, io, make_dir, mounts};
use crate::pod::facts;
use crate::runtime::Runtime;

pub const KIND: &str = "kubernetes.io~image";

/// The image volumes of `container` that are not mounted yet. Each comes as a container, which is what pulls are made for.
pub fn missing(volumes: &Volumes, pod: &Pod, container: &Container) -> Vec<(PathBuf, Container)> {
    let is_used = |name: &str| container.volume_mounts.iter().flatten().any(|mount| mount.name == name);
    let all = facts::spec(pod).volumes.iter().flatten().filter_map(|volume| {
        let source = volume.image.clone().filter(|_| is_used(&volume.name))?;
        let (name, image, image_pull_policy) = (container.name.clone(), source.reference, source.pull_policy);
        let target = volumes.paths.volume(facts::uid(pod), KIND, &volume.name);
        Some((target, Container { name, image, image_pull_policy, ..Container::default() }))
    });
    all.filter(|(target, _)| !mounts::is_mount_point(target).unwrap_or(false)).collect()
}

pub async fn set_up(
    volumes: &Volumes,
    runtime: Arc<dyn Runtime>,
    uid: &str,
    image_id: String,
    target: PathBuf,
) -> Result<(), Reason> {
    let work = async move {
        // A restart of the machine takes the mount and leaves the runtime's snapshot.
        if target.exists() {
            runtime.unmount_image(&target).await.map_err(|error| Reason::Refused(error.message))?;
        }
        make_dir(&target)?;
        runtime.mount_image(&image_id, &target).await.map_err(|error| Reason::Refused(error.message))
    };
    volumes.locks.hold(uid).await.to_the_end(work).await
}

pub async fn tear_down(volumes: &Volumes, runtime: &dyn Runtime, uid: &str) -> Result<(), Reason> {
    let _held = volumes.locks.hold(uid).await;
    let folder = volumes.paths.volumes(uid).join(KIND);
    for target in entries(&folder).map_err(io("list", &folder))? {
        match runtime.unmount_image(&target).await {
            Err(error) if !error.is_unimplemented() => return Err(Reason::Refused(error.message)),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}
