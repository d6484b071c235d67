//! Turns a pod's volumes into one container's mounts and devices.

use std::collections::BTreeMap;

use balsa_wire::cri;
use k8s_openapi::api::core::v1::{Container, Pod, VolumeMount};

use super::{Error, Mounted, Reason, Volumes, files, io, nested, sub_path};
use crate::limits;
use crate::pod::container_config::BoundMount;
use crate::pod::expand::{expand, expanded_len};
use crate::pod::facts;

impl Volumes {
    /// A container's mounts, with subPaths resolved. Blocks.
    pub fn bind(
        &self,
        pod: &Pod,
        container: &Container,
        mounted: &Mounted,
        environment: &BTreeMap<String, String>,
    ) -> Result<Vec<BoundMount>, Error> {
        let mut bound = Vec::new();
        for (at, mount) in container.volume_mounts.iter().flatten().enumerate() {
            let fail = |reason| Error { volume: mount.name.clone(), reason };
            let Some(host_path) = mounted.paths.get(&mount.name) else {
                return Err(fail(Reason::Unsupported(
                    "volumeMounts of a volume that the pod does not have".to_owned(),
                )));
            };
            if mounted.blocks.contains(&mount.name) {
                return Err(fail(Reason::refused(
                    "its volumeMode is Block: name it in volumeDevices, not in volumeMounts",
                )));
            }
            let host_path = match sub_path_of(mount, environment).map_err(fail)? {
                None => host_path.clone(),
                Some(sub) => {
                    let target = self.paths.subpaths(facts::uid(pod));
                    let target = target.join(&mount.name).join(&container.name).join(at.to_string());
                    sub_path::bind(host_path, &sub, &target).map_err(|error| fail(error.into()))?;
                    target
                }
            };
            bound.push(BoundMount {
                container_path: mount.mount_path.clone(),
                host_path,
                read_only: mount.read_only == Some(true) || mounted.read_only.contains(&mount.name),
                propagation: mount.mount_propagation.clone(),
            });
        }
        make_nested_mount_points(pod, container, &bound)?;
        Ok(bound)
    }
}

fn make_nested_mount_points(pod: &Pod, container: &Container, bound: &[BoundMount]) -> Result<(), Error> {
    let volumes = facts::spec(pod).volumes.as_deref().unwrap_or_default();
    for (mount, outer) in container.volume_mounts.iter().flatten().zip(bound) {
        let is_whole = [&mount.sub_path, &mount.sub_path_expr].into_iter().flatten().all(String::is_empty);
        if is_whole && volumes.iter().any(|volume| volume.name == mount.name && files::is_of_files(volume)) {
            nested::make_mount_points(outer, bound)
                .map_err(io("create a mount point in", &outer.host_path))
                .map_err(|reason| Error { volume: mount.name.clone(), reason })?;
        }
    }
    Ok(())
}

/// A variable without a value is an error: pods that were meant to have a folder each would share one.
pub fn sub_path_of(
    mount: &VolumeMount,
    environment: &BTreeMap<String, String>,
) -> Result<Option<String>, Reason> {
    let Some(pattern) = mount.sub_path_expr.as_deref().filter(|it| !it.is_empty()) else {
        return Ok(mount.sub_path.clone().filter(|it| !it.is_empty()));
    };
    let references = pattern.split("$$").flat_map(|part| part.split("$(").skip(1));
    let mut names = references.filter_map(|rest| Some(rest.split_once(')')?.0));
    match names.find(|name| environment.get(*name).is_none_or(String::is_empty)) {
        Some(name) => Err(Reason::Refused(format!("missing value for {name}"))),
        None if expanded_len(pattern, environment) > limits::SUB_PATH_BYTES => Err(Reason::Refused(format!(
            "subPathExpr expands to more than {} bytes, which is too long for a path",
            limits::SUB_PATH_BYTES
        ))),
        None => Ok(Some(expand(pattern, environment))),
    }
}

impl Mounted {
    pub fn devices_of(&self, container: &Container) -> Result<Vec<cri::Device>, Error> {
        let devices = container.volume_devices.iter().flatten().map(|device| {
            let Some(path) = self.paths.get(&device.name).filter(|_| self.blocks.contains(&device.name))
            else {
                let reason = Reason::refused(
                    "its volumeMode is Filesystem: name it in volumeMounts, not in volumeDevices",
                );
                return Err(Error { volume: device.name.clone(), reason });
            };
            Ok(cri::Device {
                container_path: device.device_path.clone(),
                host_path: path.display().to_string(),
                permissions: if self.read_only.contains(&device.name) { "r" } else { "mrw" }.to_owned(),
            })
        });
        devices.collect()
    }
}
