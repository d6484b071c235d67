//! Claims, volumes and the reports of CSI drivers.
//!
//! A decision that takes a volume puts the changed object here at once, so the next decision cannot take it too. The watch
//! replaces that assumption. The write is guarded by the resourceVersion, so an assumption that was stale binds nothing.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::annotation;
use balsa_controller_runtime::volume::stands_in_for;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::{CSIDriver, CSINode, CSIStorageCapacity, StorageClass, VolumeAttachment};

use crate::table::Table;

/// Tells the provisioner for which node it should make a claim's volume.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// Tells the volume binder that no user chose this volume's claim.
pub const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";
/// The older way to name a class; it wins over the field.
const CLASS: &str = "volume.beta.kubernetes.io/storage-class";

pub struct Storage {
    pub claims: Table<PersistentVolumeClaim>,
    /// Grouped by `namespace/name` of their claim, or by class if they have none.
    pub volumes: Table<PersistentVolume>,
    /// Grouped by the class for which they stand in.
    pub classes: Table<StorageClass>,
    pub csi_nodes: Table<CSINode>,
    pub drivers: Table<CSIDriver>,
    /// Grouped by class.
    pub capacities: Table<CSIStorageCapacity>,
    /// Grouped by node.
    pub attachments: Table<VolumeAttachment>,
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            claims: Table::new(|_| None),
            volumes: Table::new(|volume| match claim_of(volume) {
                Some(claim) => Some(claim.to_string()),
                None => annotation(&volume.metadata, CLASS)
                    .map(str::to_owned)
                    .or_else(|| volume.spec.as_ref()?.storage_class_name.clone()),
            }),
            classes: Table::new(|class| stands_in_for(class).map(str::to_owned)),
            csi_nodes: Table::new(|_| None),
            drivers: Table::new(|_| None),
            capacities: Table::new(|capacity| Some(capacity.storage_class_name.clone())),
            attachments: Table::new(|attachment| Some(attachment.spec.node_name.clone())),
        }
    }
}

impl Storage {
    /// The error is the reason that a pod gives for waiting.
    pub fn claim(&self, key: &ObjectKey) -> Result<&Arc<PersistentVolumeClaim>, String> {
        self.claims.get(key).ok_or_else(|| format!("persistentvolumeclaim {:?} not found", key.name))
    }

    pub fn volume_of(&self, claim: &PersistentVolumeClaim) -> Option<&Arc<PersistentVolume>> {
        self.volumes.named(volume_name(claim)?)
    }

    pub fn class_of(&self, claim: &PersistentVolumeClaim) -> Option<&Arc<StorageClass>> {
        let name = class_name(claim)?;
        self.classes.named(name).or_else(|| self.classes.group(name).min_by_key(|class| &class.metadata.name))
    }

    /// The volumes whose `claimRef` names this claim, and not an earlier one of its name.
    pub fn volumes_kept_for(
        &self,
        claim: &PersistentVolumeClaim,
    ) -> impl Iterator<Item = &Arc<PersistentVolume>> {
        self.volumes.group(&ObjectKey::of(claim).to_string()).filter(|volume| {
            let uid = volume.spec.as_ref().and_then(|spec| spec.claim_ref.as_ref()?.uid.as_ref());
            uid.is_none_or(String::is_empty) || uid == claim.metadata.uid.as_ref()
        })
    }
}

pub fn volume_name(claim: &PersistentVolumeClaim) -> Option<&str> {
    claim.spec.as_ref()?.volume_name.as_deref().filter(|name| !name.is_empty())
}

pub fn claim_of(volume: &PersistentVolume) -> Option<ObjectKey> {
    let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
    Some(ObjectKey::new(claim.namespace.clone().unwrap_or_default(), claim.name.clone().unwrap_or_default()))
}

pub(crate) fn class_name(claim: &PersistentVolumeClaim) -> Option<&str> {
    annotation(&claim.metadata, CLASS).or_else(|| claim.spec.as_ref()?.storage_class_name.as_deref())
}
