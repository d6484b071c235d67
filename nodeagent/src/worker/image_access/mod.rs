//! Decides whether a pod may use an image that is already on the node (KEP-2535).
//!
//! A pull records which credentials it needed. Another pod gets the image without a pull only if it has the same Secret,
//! the same password or the same service account; otherwise the registry is asked with that pod's credentials.
//!
//! Promised: a pull with a tenant's credentials is on disk before the runtime hears of it, so neither a crash nor a
//! concurrent pod makes its image look preloaded. Passwords reach the disk only as hashes.

mod credential;
mod policy;
mod records;

#[cfg(test)]
mod access_test;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_wire::cri::Image;
use jiff::Timestamp;
use tokio::sync::{Mutex, OwnedMappedMutexGuard, OwnedMutexGuard};
use tracing::warn;

use crate::runtime::Runtime;
use crate::{blocking, state_file};
pub use credential::{Credential, Grant};
pub use policy::Policy;
pub use records::Pull;
use records::Records;

const REMEDY: &str =
    "remove the file, and then the private images of this node, which any pod could use otherwise";

#[derive(Default)]
pub struct Access {
    policy: Policy,
    /// `None`: the records are kept in memory only.
    file: Option<PathBuf>,
    /// Read at their first use.
    records: Arc<Mutex<Option<Records>>>,
}

/// Whether a pod may use an image, as far as that is known without the pod's credentials.
#[derive(PartialEq, Eq)]
pub enum Verdict {
    Allowed,
    NeedsCredentials,
}

type Locked = OwnedMappedMutexGuard<Option<Records>, Records>;

impl Access {
    pub fn new(root_dir: &Path, policy: Policy) -> Self {
        Self { policy, file: Some(root_dir.join("image-pulls.json")), records: Arc::default() }
    }

    /// `name` is the image as the pod names it.
    pub async fn verdict(&self, name: &str, image: &Image) -> Result<Verdict, String> {
        if self.policy.exempts(name) {
            return Ok(Verdict::Allowed);
        }
        let records = self.lock().await?;
        let is_allowed = records.is_public(image)
            || (self.policy.exempts_preloaded() && records.is_preloaded(name, image));
        Ok(if is_allowed { Verdict::Allowed } else { Verdict::NeedsCredentials })
    }

    /// Whether one of these credentials has pulled the image.
    pub async fn accepts(
        &self,
        name: &str,
        image: &Image,
        credentials: &[Credential],
    ) -> Result<bool, String> {
        let mut records = self.lock().await?;
        let Some(known) = credentials.iter().find(|it| records.has_any(name, &image.id, &it.grants)) else {
            return Ok(false);
        };
        // A Secret that matched by its password stays valid when it is rotated, and the reverse.
        if records.extend(name, &image.id, &known.grants) {
            self.save_or_warn(records).await;
        }
        Ok(true)
    }

    /// Must precede each pull. A pull that is dropped before [`Self::end`] counts as interrupted.
    pub async fn begin(
        &self,
        runtime: &dyn Runtime,
        name: &str,
        credentials: &[Credential],
    ) -> Result<Pull, String> {
        let mut records = self.lock().await?;
        // Listed under the lock, so that no image is recorded that the list lacks.
        let images = runtime.list_images().await.map_err(|error| error.to_string())?;
        records.settle(&images, Timestamp::now());
        let is_private = credentials.iter().any(Credential::is_private);
        let pull = records.begin(name, images, is_private, Timestamp::now());
        if is_private {
            self.save(records).await?;
        }
        Ok(pull)
    }

    /// `pulled`: the image's id and the grants of the credential that got it; `None` after a failure.
    pub async fn end(&self, pull: Pull, pulled: Option<(&str, &[Grant])>) {
        if let Ok(mut records) = self.lock().await
            && records.end(pull, pulled)
        {
            // The intent stays on disk if this fails, and keeps the image protected.
            self.save_or_warn(records).await;
        }
    }

    async fn lock(&self) -> Result<Locked, String> {
        let mut records = self.records.clone().lock_owned().await;
        if let (None, Some(file)) = (records.as_ref(), self.file.clone()) {
            *records = blocking::run(move || state_file::read_io(&file, REMEDY))
                .await
                .map_err(|it| it.to_string())?;
        }
        Ok(OwnedMutexGuard::map(records, Option::get_or_insert_default))
    }

    /// The write keeps the lock, also if its caller is dropped.
    async fn save(&self, records: Locked) -> Result<(), String> {
        let Some(file) = self.file.clone() else { return Ok(()) };
        blocking::run(move || {
            state_file::write(&file, &*records).map_err(|error| format!("write {}: {error}", file.display()))
        })
        .await
    }

    async fn save_or_warn(&self, records: Locked) {
        if let Err(error) = self.save(records).await {
            warn!(error, "the pull is not recorded, so the image may be pulled again after a restart");
        }
    }
}
