//! Finds the unused images, and removes those that the policy chooses.

use std::sync::Arc;
use std::time::Duration;

use balsa_wire::cri::Image;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::{info, warn};

use super::Policy;
use super::plan::Needed;
use crate::admission::Ledger;
use crate::event::Level;
use crate::host::signals;
use crate::limits;
use crate::pod::facts::{self, Pods};
use crate::runtime::{Error, Result};
use crate::worker::pulled_images::Record;
use crate::worker::task::Shared;

pub struct Config {
    pub policy: Policy,
    pub supervises_runtime: bool,
}

pub struct Collector {
    shared: Arc<Shared>,
    pods: watch::Receiver<Pods>,
    policy: Policy,
    record: Record,
    /// An older agent, which kept no record, has pulled into this containerd of ours.
    is_upgraded: bool,
}

impl Collector {
    /// Must be called before the first pod starts.
    #[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
    pub fn new(config: Config, shared: Arc<Shared>, pods: watch::Receiver<Pods>) -> Self {
        let record = Record::under(&shared.paths.root_dir);
        let is_upgraded = config.supervises_runtime
            && shared.paths.pods().exists()
            && matches!(record.folder.try_exists(), Ok(false));
        Self { shared, pods, policy: config.policy, record, is_upgraded }
    }

    /// Runs until it is dropped.
    pub async fn run(self, ledger: Ledger) {
        if self.is_upgraded {
            self.adopt().await;
        }
        tokio::fs::create_dir_all(&self.record.folder).await.ok();
        loop {
            sleep(limits::IMAGE_GC).await;
            if ledger.is_open() && self.record.ids().await.is_ok_and(|ids| !ids.is_empty()) {
                self.round().await;
            }
        }
    }

    /// Removes images of this size in all, and those beyond the maximum age. Returns the size of the removed ones.
    pub async fn free(&self, bytes: u64) -> u64 {
        let unused = self.unused().await.inspect_err(|error| self.failed(error)).unwrap_or_default();
        let mut freed = 0;
        for image in self.policy.garbage(unused, bytes) {
            // A new pod may have taken it meanwhile.
            if self.record.unused_for(&image.id).await < Some(self.policy.minimum_age) {
                continue;
            }
            if self
                .shared
                .runtime
                .remove_image(&image.id)
                .await
                .inspect_err(|error| self.failed(error))
                .is_ok()
            {
                info!(names = ?image.repo_tags, bytes = image.size, "an unused image was removed");
                self.record.forget(&image.id).await;
                freed += image.size;
            }
        }
        freed
    }

    /// Older agents took an image with a registry's digest for a pulled one. `ctr` names its imports `import-<date>`.
    async fn adopt(&self) {
        for image in self.shared.runtime.list_images().await.unwrap_or_default() {
            if !image.repo_digests.is_empty()
                && !image.repo_digests.iter().any(|name| name.contains("import-"))
            {
                self.record.pulled(&image.id).await;
            }
        }
    }

    async fn round(&self) {
        let folder = self.shared.runtime.image_fs_path().await;
        let disk = balsa_base::task::spawn_blocking(move || signals::bytes(&folder?)).await.ok().flatten();
        let wanted = disk.map_or(0, |(available, total)| self.policy.bytes_to_free(available, total));
        if self.free(wanted).await < wanted {
            let message = format!(
                "The image filesystem is more than {}% full and has no more unused images that this node pulled; delete other data from it",
                self.policy.low_percent
            );
            self.shared.node_event(Level::Warning, "FreeDiskSpaceFailed", message);
        }
    }

    /// Also brings the record up to date. That is read first, so that an image that is pulled meanwhile is left alone.
    async fn unused(&self) -> Result<Vec<(Image, Duration)>> {
        let ids = self.record.ids().await.unwrap_or_default();
        let (images, needed) = (self.shared.runtime.list_images().await?, self.needed().await?);
        let mut unused = Vec::new();
        for id in ids {
            match images.iter().find(|image| image.id == id) {
                None => self.record.forget(&id).await,
                Some(image) if needed.has(image) => self.record.used(&id).await,
                Some(image) => {
                    unused.extend(self.record.unused_for(&id).await.map(|age| (image.clone(), age)))
                }
            }
        }
        Ok(unused)
    }

    async fn needed(&self) -> Result<Needed> {
        let (runtime, pods, mut needed) =
            (&self.shared.runtime, self.pods.borrow().clone(), Needed::default());
        needed.names.extend(
            runtime.list_containers(None).await?.into_iter().flat_map(|it| [it.image_ref, it.image_id]),
        );
        for pod in pods.values().filter(|pod| !facts::is_terminal(pod)) {
            for container in facts::all_containers(pod) {
                let Some(name) = &container.image else { continue };
                // A malformed name must not stop the collection. The list above has the image of each existing container.
                needed.names.extend(runtime.image_status(name).await.ok().flatten().map(|image| image.id));
            }
            for volume in facts::spec(pod).volumes.as_deref().unwrap_or_default() {
                let Some(name) = volume.image.as_ref().and_then(|it| it.reference.as_ref()) else { continue };
                needed.of_volumes.extend(runtime.image_status(name).await?);
            }
        }
        Ok(needed)
    }

    fn failed(&self, error: &Error) {
        warn!(%error, "unused images were not removed");
        self.shared.node_event(Level::Warning, "ImageGCFailed", error.to_string());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::resources::test_node::TestNode;

    #[tokio::test]
    async fn only_pulled_images_that_no_pod_needs_go() {
        let mut node = TestNode::new();
        let runtime = node.shared.runtime.clone();
        runtime.pull_image("imported:1", None, Default::default()).await.unwrap();
        let pod = node
            .run("web", json!({ "volumes": [{ "name": "v", "image": { "reference": "volume:1" } }] }))
            .await;
        for image in ["imported:1", "volume:1", "unused:1"] {
            let container = serde_json::from_value(json!({ "name": "c", "image": image })).unwrap();
            node.shared.images.ensure(&pod, &container, &Default::default()).await.unwrap();
        }
        for (minimum_age, left) in [
            (Duration::MAX, "imported:1 web:1 volume:1 unused:1"),
            (Duration::ZERO, "imported:1 web:1 volume:1"),
        ] {
            node.config.resources.image_gc.minimum_age = minimum_age;
            Collector::new(node.config.image_gc(), node.shared.clone(), node.pods.clone())
                .free(u64::MAX)
                .await;
            let ids: Vec<_> =
                runtime.list_images().await.unwrap().into_iter().map(|image| image.id).collect();
            assert_eq!(ids.join(" "), left);
        }
    }
}
