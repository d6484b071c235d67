//! Writes the node's side of a container's confinement into its CRI configuration. Pure.

use std::collections::BTreeSet;

use balsa_wire::cri as api;
use k8s_openapi::api::core::v1::{Container, Pod, VolumeMount};

use super::NEWER_RUNTIME;
use super::id_ranges::Range;
use crate::pod::container_config::{absolute, seccomp_profile, termination_message_path};

#[derive(Default)]
pub struct Grant<'a> {
    pub ids: Option<Range>,
    pub recursive_read_only: bool,
    pub seccomp_default: bool,
    /// The volumes that get the container's SELinux label. `None`: the host has no SELinux.
    pub relabelled: Option<BTreeSet<String>>,
    pub masked_paths: &'a [String],
}

impl Grant<'_> {
    pub fn apply(
        &self,
        pod: &Pod,
        spec: &Container,
        config: &mut api::ContainerConfig,
    ) -> Result<(), String> {
        let security = config.linux.get_or_insert_default().security_context.get_or_insert_default();
        security.namespace_options.get_or_insert_default().userns_options = self.ids.map(user_namespace);
        if self.seccomp_default && seccomp_profile(pod, spec).is_none() {
            security
                .seccomp
                .get_or_insert_default()
                .set_profile_type(api::security_profile::ProfileType::RuntimeDefault);
        }
        if !security.masked_paths.is_empty() {
            security.masked_paths.extend_from_slice(self.masked_paths);
        }
        config.mounts.iter_mut().try_for_each(|mount| self.apply_to_mount(spec, mount))
    }

    fn apply_to_mount(&self, spec: &Container, mount: &mut api::Mount) -> Result<(), String> {
        if let Some(namespace) = self.ids.map(user_namespace) {
            (mount.uid_mappings, mount.gid_mappings) = (namespace.uids, namespace.gids);
        }
        let path = mount.container_path.as_str();
        let Some(asked) = spec.volume_mounts.iter().flatten().find(|it| absolute(&it.mount_path) == path)
        else {
            mount.selinux_relabel =
                self.relabelled.is_some() && ["/etc/hosts", termination_message_path(spec)].contains(&path);
            return Ok(());
        };
        if asked.recursive_read_only.as_deref() == Some("Enabled") && !self.recursive_read_only {
            return Err(format!(
                "volume {:?} requested recursive read-only mode, but it is not supported by the runtime: {NEWER_RUNTIME}",
                asked.name
            ));
        }
        mount.recursive_read_only = self.recursive_read_only && wants_recursion(asked);
        mount.selinux_relabel = self.relabelled.as_ref().is_some_and(|names| names.contains(&asked.name));
        Ok(())
    }
}

pub fn wants_recursion(mount: &VolumeMount) -> bool {
    matches!(mount.recursive_read_only.as_deref(), Some("Enabled" | "IfPossible"))
}

pub fn map_sandbox(config: &mut api::PodSandboxConfig, ids: Option<Range>) {
    let security = config.linux.get_or_insert_default().security_context.get_or_insert_default();
    security.namespace_options.get_or_insert_default().userns_options = ids.map(user_namespace);
}

fn user_namespace(Range { host_id, container_id, length }: Range) -> api::UserNamespace {
    let ids = vec![api::IdMapping { host_id, container_id, length }];
    api::UserNamespace { mode: api::NamespaceMode::Pod as i32, uids: ids.clone(), gids: ids }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// Of each mount: whether it is recursively read-only, relabelled and idmapped.
    fn mounts(grant: &Grant<'_>, mode: &str) -> Result<Vec<[bool; 3]>, String> {
        let asked = json!([{ "name": "own", "mountPath": "own" }, { "name": "host", "mountPath": "/host", "recursiveReadOnly": mode }]);
        let spec = from_value(json!({ "name": "c", "volumeMounts": asked })).unwrap();
        let mounts = ["/own", "/host", "/etc/hosts", "/of-a-device"]
            .map(|it| api::Mount { container_path: it.into(), ..Default::default() });
        let mut config = api::ContainerConfig { mounts: mounts.into(), ..Default::default() };
        grant.apply(&Pod::default(), &spec, &mut config)?;
        Ok(config
            .mounts
            .iter()
            .map(|it| [it.recursive_read_only, it.selinux_relabel, !it.gid_mappings.is_empty()])
            .collect())
    }

    #[test]
    fn mounts_get_what_the_node_has() {
        assert_eq!(mounts(&Grant::default(), "IfPossible").unwrap(), [[false; 3]; 4]);
        assert!(mounts(&Grant::default(), "Enabled").unwrap_err().contains("not supported by the runtime"));
        let ids = Some(Range { host_id: 65536, container_id: 0, length: 65536 });
        let all = Grant {
            ids,
            recursive_read_only: true,
            relabelled: Some(["own".into()].into()),
            ..Grant::default()
        };
        let expected = [[false, true, true], [true, false, true], [false, true, true], [false, false, true]];
        assert_eq!(mounts(&all, "IfPossible").unwrap(), expected);
    }
}
