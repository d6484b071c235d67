//! image: the files of a container image, mounted read-only by the runtime if it can, and else once for each pod.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_wire::cri;
use k8s_openapi::api::core::v1::{Container, Pod};

use super::{Reason, Volumes, bind, entries, io, sub_path};
use crate::blocking;
use crate::host::mounts;
use crate::pod::container_config::absolute;
use crate::pod::facts;
use crate::runtime::{Runtime, features};

pub const KIND: &str = "kubernetes.io~image";

/// The image volumes of one container that are passed to the runtime: image ids by volume name.
#[derive(Default)]
pub struct ByRuntime(BTreeMap<String, String>);

impl ByRuntime {
    /// False: the agent must mount the volume at `target` itself.
    pub async fn takes(&mut self, runtime: &dyn Runtime, target: &Path, image_id: &str) -> bool {
        let is_able = runtime.version().await.is_ok_and(|version| features::mounts_images(&version));
        if is_able {
            self.0.insert(target.file_name().unwrap_or_default().display().to_string(), image_id.to_owned());
        }
        is_able
    }

    pub fn without_mounts(&self, container: &Container) -> Container {
        let mut rest = container.clone();
        rest.volume_mounts.get_or_insert_default().retain(|mount| !self.0.contains_key(&mount.name));
        rest
    }

    pub fn add_mounts(&self, container: &Container, config: &mut cri::ContainerConfig) -> Result<(), Reason> {
        if self.0.is_empty() {
            return Ok(());
        }
        let variables =
            config.envs.iter().map(|it| (it.key.clone(), String::from_utf8_lossy(&it.value).into_owned()));
        let variables = variables.collect();
        for mount in container.volume_mounts.iter().flatten() {
            let Some(id) = self.0.get(&mount.name) else { continue };
            let image_sub_path = bind::sub_path_of(mount, &variables)?.unwrap_or_default();
            sub_path::check_relative(&image_sub_path)?;
            config.mounts.push(cri::Mount {
                container_path: absolute(&mount.mount_path),
                readonly: true,
                image: Some(cri::ImageSpec { image: id.clone(), ..Default::default() }),
                image_sub_path,
                ..Default::default()
            });
        }
        Ok(())
    }
}

/// The image volumes of `container` that are not mounted yet. Each comes as a container, which is what pulls are made for.
pub async fn missing(
    volumes: &Volumes,
    pod: &Pod,
    container: &Container,
) -> Result<Vec<(PathBuf, Container)>, Reason> {
    let mut missing = Vec::new();
    for (target, image) in used(volumes, pod, container) {
        let path = target.clone();
        if !blocking::run(move || mounts::is_mount_point(&path))
            .await
            .map_err(io("look for a mount at", &target))?
        {
            missing.push((target, image));
        }
    }
    Ok(missing)
}

fn used(volumes: &Volumes, pod: &Pod, container: &Container) -> Vec<(PathBuf, Container)> {
    let is_used = |name: &str| container.volume_mounts.iter().flatten().any(|mount| mount.name == name);
    let all = facts::spec(pod).volumes.iter().flatten().filter_map(|volume| {
        let source = volume.image.clone().filter(|_| is_used(&volume.name))?;
        let (name, image, image_pull_policy) = (container.name.clone(), source.reference, source.pull_policy);
        let target = volumes.paths.volume(facts::uid(pod), KIND, &volume.name);
        Some((target, Container { name, image, image_pull_policy, ..Container::default() }))
    });
    all.collect()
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
        if tokio::fs::try_exists(&target).await.map_err(io("find", &target))? {
            runtime.unmount_image(&target).await.map_err(|error| Reason::Refused(error.message))?;
        }
        tokio::fs::create_dir_all(&target).await.map_err(io("create", &target))?;
        runtime.mount_image(&image_id, &target).await.map_err(|error| Reason::Refused(error.message))
    };
    volumes.locks.hold(uid).await.to_the_end(work).await
}

pub async fn tear_down(volumes: &Volumes, runtime: &dyn Runtime, uid: &str) -> Result<(), Reason> {
    let held = volumes.locks.hold(uid).await;
    let folder = volumes.paths.volumes(uid).join(KIND);
    for target in held.blocking(move || entries(&folder).map_err(io("list", &folder))).await? {
        match runtime.unmount_image(&target).await {
            Err(error) if !error.is_unimplemented() => return Err(Reason::Refused(error.message)),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}
