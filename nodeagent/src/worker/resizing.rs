//! The worker's two steps of a resize: it allocates the asked resources, and then puts them in force.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Container as Spec;

use super::task::Worker;
use crate::event::Level;
use crate::pod::observed::Observed;
use crate::pod::plan::RESIZE;
use crate::pod::{facts, resize, resources};

impl Worker {
    pub(super) async fn allocate(&mut self, observed: &Observed) {
        self.memory.resize.note(&self.pod, observed);
        let before = self.memory.resize.pending.take();
        if Arc::ptr_eq(&self.pod, &self.asked) || self.ends() || facts::is_terminal(&self.pod) {
            return;
        }
        let node = self.shared.link.followed_node(&self.shared.node.node_name).await;
        let allowed = self.shared.devices.placement.check_resize(&self.pod, &self.asked);
        if let Err(refusal) = allowed.and_then(|()| self.ticket.resize(&self.asked, node.as_deref())) {
            if before.as_ref() != Some(&refusal) {
                self.event(Level::Warning, &format!("Resize{}", refusal.reason), refusal.message.clone());
            }
            self.memory.resize.pending = Some(refusal);
            return;
        }
        self.event(Level::Normal, "ResizeStarted", "Pod resize started".to_owned());
        self.pod = self.asked.clone();
        self.memory.resize.begin(&self.pod);
        self.went_well(RESIZE);
        // Resources may be files of a volume.
        self.mounted.renew_at = Some(Timestamp::UNIX_EPOCH);
    }

    /// A failure keeps nothing else of the pod waiting.
    pub(super) async fn resize(&mut self, observed: &Observed) {
        match self.try_resize(observed).await {
            Ok(()) => {
                if self.memory.resize.settle(&self.pod, observed) {
                    self.event(Level::Normal, "ResizeCompleted", "Pod resize completed".to_owned());
                }
                self.went_well(RESIZE);
            }
            Err(message) => {
                self.event(Level::Warning, "ResizeError", message.clone());
                self.back_off(RESIZE, "Error", message);
            }
        }
    }

    async fn try_resize(&mut self, observed: &Observed) -> Result<(), String> {
        self.fit_cgroup(observed).await?;
        let pod = self.pod.clone();
        for spec in facts::all_containers(&pod) {
            let Some(id) = observed.container(&spec.name).map(|container| &container.id) else { continue };
            if self.memory.resize.outdated(spec, id).is_some() && !self.memory.resize.needs_restart(spec, id)
            {
                self.update(spec, id)
                    .await
                    .map_err(|why| format!("resize container {}: {why}", spec.name))?;
                self.memory.resize.updated(spec, id);
            }
        }
        self.fit_cgroup(observed).await
    }

    async fn update(&self, spec: &Spec, id: &str) -> Result<(), String> {
        let mut wanted = resources::container(&self.pod, spec, self.shared.resources);
        let stats = self.shared.runtime.container_stats().await.map_err(|error| error.to_string())?;
        let own = stats.into_iter().find(|stats| stats.attributes.as_ref().is_some_and(|it| it.id == id));
        let used = own.and_then(|stats| stats.memory?.working_set_bytes).map_or(0, |bytes| bytes.value);
        // With cgroups v2 the kernel would accept the limit and kill the container.
        if (1..used).contains(&wanted.memory_limit_in_bytes.cast_unsigned()) {
            return Err(
                "it uses more memory than its new limit; the limit is set when it uses less".to_owned()
            );
        }
        self.shared.cgroup_settings.adjust(&self.shared.cgroup_tree(), &self.pod, spec, &mut wanted).await;
        self.shared.devices.lift_quota(&self.pod, &spec.name, &mut wanted);
        self.shared.runtime.update_container(id, wanted).await.map_err(|error| error.to_string())
    }

    async fn fit_cgroup(&self, observed: &Observed) -> Result<(), String> {
        let widest = resize::widest(&self.pod, observed, &self.memory.resize);
        self.ensure_cgroup(&widest).await
    }
}
