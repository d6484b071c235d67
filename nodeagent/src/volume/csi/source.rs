//! One shape for both kinds of CSI volumes: those behind a claim, and those written into a pod.

use k8s_openapi::api::core::v1::{CSIPersistentVolumeSource, CSIVolumeSource, Pod, SecretReference};

use super::sha256;
use crate::pod::facts;
use crate::volume::claim::Bound;

pub struct Source<'a> {
    /// Names the volume's folder in the pod.
    pub name: &'a str,
    pub csi: CSIPersistentVolumeSource,
    /// `None`: an inline volume.
    pub bound: Option<&'a Bound>,
}

impl<'a> Source<'a> {
    pub fn persistent(bound: &'a Bound, source: &CSIPersistentVolumeSource) -> Self {
        let csi = CSIPersistentVolumeSource { read_only: Some(bound.is_read_only), ..source.clone() };
        Self { name: &bound.name, csi, bound: Some(bound) }
    }

    pub fn inline(pod: &Pod, name: &'a str, source: &CSIVolumeSource) -> Self {
        let CSIVolumeSource { driver, fs_type, node_publish_secret_ref, read_only, volume_attributes } =
            source.clone();
        let namespace = pod.metadata.namespace.clone();
        let csi = CSIPersistentVolumeSource {
            volume_handle: format!("csi-{}", sha256(&format!("{}{name}", facts::uid(pod)))),
            node_publish_secret_ref: node_publish_secret_ref
                .map(|it| SecretReference { name: Some(it.name), namespace }),
            driver,
            fs_type,
            read_only,
            volume_attributes,
            ..Default::default()
        };
        Self { name, csi, bound: None }
    }

    pub fn is_block(&self) -> bool {
        self.bound.is_some_and(Bound::is_block)
    }

    pub fn is_read_only(&self) -> bool {
        self.csi.read_only == Some(true)
    }

    pub fn access_modes(&self) -> &[String] {
        self.bound.and_then(|bound| bound.spec.access_modes.as_deref()).unwrap_or_default()
    }
}
