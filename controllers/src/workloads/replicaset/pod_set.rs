//! What replica sets and replication controllers have in common: all but their types.

use std::fmt::Debug;

use balsa_client::shared_codecs::from_value;
use balsa_controller_runtime::reconcile::world::Tabled;
use k8s_openapi::api::apps::v1::{ReplicaSet, ReplicaSetStatus};
use k8s_openapi::api::core::v1::{PodTemplateSpec, ReplicationController, ReplicationControllerStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub trait PodSet: Tabled + Clone + Debug {
    /// None for a set that selects nothing.
    fn selector(&self) -> Option<LabelSelector>;
    fn replicas(&self) -> i32;
    fn template(&self) -> PodTemplateSpec;
    fn min_ready_seconds(&self) -> i32;
    fn status(&self) -> Option<ReplicaSetStatus>;
    fn with_status(&self, status: ReplicaSetStatus) -> Self;
}

impl PodSet for ReplicaSet {
    fn selector(&self) -> Option<LabelSelector> {
        Some(self.spec.selector.clone())
    }
    fn replicas(&self) -> i32 {
        self.spec.replicas.unwrap_or(1)
    }
    fn template(&self) -> PodTemplateSpec {
        self.spec.template.clone().unwrap_or_default()
    }
    fn min_ready_seconds(&self) -> i32 {
        self.spec.min_ready_seconds.unwrap_or(0)
    }
    fn status(&self) -> Option<ReplicaSetStatus> {
        self.status.clone()
    }
    fn with_status(&self, status: ReplicaSetStatus) -> Self {
        Self { status: Some(status), ..self.clone() }
    }
}

impl PodSet for ReplicationController {
    fn selector(&self) -> Option<LabelSelector> {
        let labels = self.spec.as_ref()?.selector.clone().filter(|labels| !labels.is_empty())?;
        Some(LabelSelector { match_labels: Some(labels), ..LabelSelector::default() })
    }
    fn replicas(&self) -> i32 {
        self.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1)
    }
    fn template(&self) -> PodTemplateSpec {
        self.spec.as_ref().and_then(|spec| spec.template.clone()).unwrap_or_default()
    }
    fn min_ready_seconds(&self) -> i32 {
        self.spec.as_ref().and_then(|spec| spec.min_ready_seconds).unwrap_or(0)
    }
    fn status(&self) -> Option<ReplicaSetStatus> {
        self.status.as_ref().map(same_fields)
    }
    fn with_status(&self, status: ReplicaSetStatus) -> Self {
        let status: ReplicationControllerStatus = same_fields(&status);
        Self { status: Some(status), ..self.clone() }
    }
}

/// Two types that are the same on the wire.
fn same_fields<T: DeserializeOwned>(status: &impl Serialize) -> T {
    let fields = serde_json::to_value(status).expect("a status is plain data");
    from_value(fields).expect("both have the same fields")
}
