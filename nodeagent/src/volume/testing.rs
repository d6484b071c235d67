//! An API server for tests of volumes. It has one object of each kind, whatever name is asked for.

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod, Secret};
use k8s_openapi::api::storage::v1::{CSIDriver, CSINode, VolumeAttachment};
use parking_lot::Mutex;
use serde_json::{Value, from_value, json};

use super::Volumes;
use crate::api_link::ApiLink;
use crate::pod::paths::Paths;

pub struct Api(Mutex<Value>);

pub fn pod(uid: &str, volume: Value) -> Pod {
    from_value(json!({ "metadata": { "name": uid, "uid": uid }, "spec": { "volumes": [volume] } })).unwrap()
}

pub fn claiming(uid: &str) -> Pod {
    pod(uid, json!({ "name": "v", "persistentVolumeClaim": { "claimName": "c" } }))
}

impl Api {
    /// Binds the claim to the volume `pvc-1`, which has this spec.
    pub fn with_volume(mut spec: Value) -> Arc<Self> {
        spec["claimRef"] = json!({ "uid": "c" });
        Arc::new(Self(Mutex::new(json!({
            "node": { "metadata": { "name": "here" } },
            "claim": { "metadata": { "uid": "c" }, "spec": { "volumeName": "pvc-1" }, "status": { "phase": "Bound" } },
            "volume": { "spec": spec },
        }))))
    }

    pub fn volumes(self: &Arc<Self>, root: &Path) -> Volumes {
        Volumes::new(
            Paths { root_dir: root.into(), pod_logs_dir: root.into() },
            self.clone(),
            Default::default(),
        )
    }

    pub fn at(&self, pointer: &str) -> Value {
        self.0.lock().pointer(pointer).cloned().unwrap_or_default()
    }

    pub fn patch(&self, kind: &str, patch: Value) {
        k8s_openapi::DeepMerge::merge_from(&mut self.0.lock()[kind], patch);
    }

    fn get<K: serde::de::DeserializeOwned>(&self, kind: &str) -> Result<K, Error> {
        let found = self.0.lock().get(kind).map(|object| from_value(object.clone()).unwrap());
        found.ok_or_else(|| Error::Api(from_value(json!({ "reason": "NotFound", "code": 404 })).unwrap()))
    }
}

#[async_trait]
impl ApiLink for Api {
    async fn node(&self, _: &str) -> Result<Node, Error> {
        self.get("node")
    }
    async fn claim(&self, _: &ObjectKey) -> Result<PersistentVolumeClaim, Error> {
        self.get("claim")
    }
    async fn persistent_volume(&self, _: &str) -> Result<PersistentVolume, Error> {
        self.get("volume")
    }
    async fn read_secret(&self, _: &ObjectKey) -> Result<Secret, Error> {
        self.get("secret")
    }
    async fn csi_driver(&self, _: &str) -> Result<CSIDriver, Error> {
        self.get("driver")
    }
    async fn csi_node(&self, _: &str) -> Result<CSINode, Error> {
        self.get("csinode")
    }
    async fn volume_attachment(&self, _: &str) -> Result<VolumeAttachment, Error> {
        self.get("attachment")
    }
    async fn patch_node(&self, _: &str, patch: Value) -> Result<Node, Error> {
        self.patch("node", patch);
        self.get("node")
    }
    async fn patch_node_status(&self, _: &str, patch: Value) -> Result<Node, Error> {
        self.patch("node", patch);
        self.get("node")
    }
    async fn patch_claim_status(&self, _: &ObjectKey, patch: Value) -> Result<PersistentVolumeClaim, Error> {
        self.patch("claim", patch);
        self.get("claim")
    }
    async fn write_csi_node(&self, object: &CSINode) -> Result<CSINode, Error> {
        self.patch("csinode", json!(object));
        self.get("csinode")
    }
}
