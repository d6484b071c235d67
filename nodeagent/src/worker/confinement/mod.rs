//! The parts of a security context that depend on the host or the runtime: user namespaces, recursive read-only mounts,
//! strict groups, AppArmor, SELinux relabelling and the default seccomp profile.
//!
//! Promised: a pod that needs a feature which the runtime lacks does not start. Other pods cause no call of the runtime.

mod grant;
mod host;
pub mod id_ranges;

use balsa_wire::cri as api;
use k8s_openapi::api::core::v1::Container;

use super::task::Worker;
use crate::pod::app_armor;
use crate::pod::refusal::Refusal;
use crate::pod::{facts, sandbox_config};
use crate::volume::relabel;
use grant::Grant;
use id_ranges::Range;

const NEWER_RUNTIME: &str = "use containerd 2 or CRI-O, with runc 1.2 or crun";

impl Worker {
    /// The checks of admission that depend on the host and the runtime.
    pub(super) async fn unenforceable(&self) -> Option<Refusal> {
        if app_armor::is_required(&self.pod) && !host::HOST.has_app_armor {
            return Some(Refusal::new(
                "AppArmor",
                "Cannot enforce AppArmor: AppArmor is not enabled on the host",
            ));
        }
        // A runtime that is down must not fail the pod. It is asked again for the sandbox.
        Some(Refusal::new("SupplementalGroupsPolicyNotSupported", self.groups_refusal().await.ok()??))
    }

    pub(super) async fn confined_sandbox(&self, attempt: u32) -> Result<api::PodSandboxConfig, String> {
        if let Some(sentence) = self.groups_refusal().await? {
            return Err(sentence);
        }
        let mut config = self.sandbox_config(attempt);
        grant::map_sandbox(&mut config, self.id_range().await?);
        Ok(config)
    }

    pub(super) async fn confine(
        &self,
        spec: &Container,
        config: &mut api::ContainerConfig,
        sandbox: &mut api::PodSandboxConfig,
    ) -> Result<(), String> {
        let wants_recursion = spec.volume_mounts.iter().flatten().any(grant::wants_recursion);
        let grant = Grant {
            ids: self.id_range().await?,
            recursive_read_only: wants_recursion && self.handler_features().await?.recursive_read_only_mounts,
            seccomp_default: self.shared.settings.seccomp_default,
            relabelled: match host::HOST.has_selinux {
                true => {
                    Some(relabel::volumes(&self.shared.paths, facts::uid(&self.pod), &self.mounted).await)
                }
                false => None,
            },
            masked_paths: &host::HOST.thermal_paths,
        };
        grant::map_sandbox(sandbox, grant.ids);
        grant.apply(&self.pod, spec, config)
    }

    pub(super) async fn runtime_handler(&self) -> Result<String, String> {
        let Some(name) = &facts::spec(&self.pod).runtime_class_name else { return Ok(String::new()) };
        let class = self.shared.link.runtime_class(name).await;
        Ok(class.map_err(|error| format!("failed to get RuntimeClass {name}: {error}"))?.handler)
    }

    async fn handler_features(&self) -> Result<api::RuntimeHandlerFeatures, String> {
        let features = self.shared.runtime.features().await.map_err(|error| error.to_string())?;
        Ok(features.of_handler(&self.runtime_handler().await?))
    }

    async fn groups_refusal(&self) -> Result<Option<String>, String> {
        if sandbox_config::groups_policy(&self.pod) == api::SupplementalGroupsPolicy::Merge {
            return Ok(None);
        }
        let features = self.shared.runtime.features().await.map_err(|error| error.to_string())?;
        let sentence =
            "SupplementalGroupsPolicy=Strict is not supported in this node: use containerd 2 or CRI-O";
        Ok((!features.supplemental_groups_policy).then(|| sentence.to_owned()))
    }

    async fn id_range(&self) -> Result<Option<Range>, String> {
        if facts::spec(&self.pod).host_users != Some(false) {
            return Ok(None);
        }
        if !self.handler_features().await?.user_namespaces {
            return Err(format!(
                "can't set `spec.hostUsers: false`, runtime does not support user namespaces: {NEWER_RUNTIME}"
            ));
        }
        let (shared, uid) = (self.shared.clone(), facts::uid(&self.pod).to_owned());
        let held = shared.volumes.locks.hold(id_ranges::LOCK).await;
        let taken = held.blocking(move || {
            id_ranges::take(&shared.paths, &uid, "/etc".as_ref(), shared.settings.ids_per_pod)
        });
        taken.await.map(Some).map_err(|error| format!("no ids for the user namespace: {error}"))
    }
}
