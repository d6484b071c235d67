//! The names under which kubelets and attachers know a CSI volume.

use aws_lc_rs::digest::{SHA256, digest};
use balsa_client::ObjectKey;
use balsa_controller_runtime::object::meta_of;
use k8s_openapi::api::core::v1::PersistentVolume;
use k8s_openapi::api::storage::v1::{VolumeAttachment, VolumeAttachmentSource, VolumeAttachmentSpec};

const PREFIX: &str = "kubernetes.io/csi/";

pub struct CsiVolume {
    pub name: String,
    pub driver: String,
    handle: String,
    /// It may be attached to one node at a time.
    pub is_exclusive: bool,
}

impl CsiVolume {
    pub fn of(volume: &PersistentVolume) -> Option<Self> {
        let spec = volume.spec.as_ref()?;
        let csi = spec.csi.as_ref()?;
        Some(Self {
            name: volume.metadata.name.clone()?,
            driver: csi.driver.clone(),
            handle: csi.volume_handle.clone(),
            is_exclusive: !spec.access_modes.iter().flatten().any(|mode| mode.ends_with("Many")),
        })
    }

    /// The name in a node's status.
    pub fn unique_name(&self) -> String {
        format!("{PREFIX}{}^{}", self.driver, self.handle)
    }

    pub fn attachment(&self, node: &str) -> VolumeAttachment {
        let source = VolumeAttachmentSource {
            persistent_volume_name: Some(self.name.clone()),
            inline_volume_spec: None,
        };
        let spec = VolumeAttachmentSpec { attacher: self.driver.clone(), node_name: node.to_owned(), source };
        VolumeAttachment {
            metadata: meta_of(&attachment_key(&self.driver, &self.handle, node)),
            spec,
            status: None,
        }
    }
}

/// The attachment behind a name in a node's status, if that is a CSI volume's.
pub fn attachment_of(unique_name: &str, node: &str) -> Option<ObjectKey> {
    let (driver, handle) = unique_name.strip_prefix(PREFIX)?.split_once('^')?;
    Some(attachment_key(driver, handle, node))
}

fn attachment_key(driver: &str, handle: &str, node: &str) -> ObjectKey {
    let hash = digest(&SHA256, format!("{handle}{driver}{node}").as_bytes());
    let hex: String = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    ObjectKey::new("", format!("csi-{hex}"))
}
