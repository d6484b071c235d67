//! The kinds of `chaos.balsa.local/v1`.
//!
//! Objects hold their spec and status as plain JSON, so that one which cannot be understood does not stop the watch of all others.

pub mod client_fault;
pub mod expectation;
pub mod experiment;
pub mod fault;
pub mod machine_fault;
pub mod schema;
pub mod strike;
pub mod units;

use anyhow::{Context, Result};
use balsa_machinery::chaos::GROUP;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub const API_VERSION: &str = "chaos.balsa.local/v1";
/// Kind and plural.
const NAMES: [(&str, &str); 5] = [
    ("Experiment", "experiments"),
    ("Schedule", "schedules"),
    ("Strike", "strikes"),
    ("ClusterExperiment", "clusterexperiments"),
    ("ClusterSchedule", "clusterschedules"),
];

pub type Experiment = Object<0>;
pub type Schedule = Object<1>;
pub type Strike = Object<2>;
/// Except in requests, it is handled as an [`Experiment`] without a namespace.
pub type ClusterExperiment = Object<3>;
pub type ClusterSchedule = Object<4>;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Object<const ROW: usize> {
    api_version: String,
    kind: String,
    pub metadata: ObjectMeta,
    #[serde(default)]
    pub spec: Value,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub status: Value,
}

impl<const ROW: usize> Object<ROW> {
    pub fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    pub fn is_of_cluster(&self) -> bool {
        self.namespace().is_empty()
    }

    pub fn cast<const OTHER: usize>(&self) -> Object<OTHER> {
        let Self { api_version, kind, metadata, spec, status } = self.clone();
        Object { api_version, kind, metadata, spec, status }
    }

    /// Such as `experiment/a in shop`.
    pub fn title(&self) -> String {
        let place = if self.is_of_cluster() { "" } else { " in " };
        format!("{}/{}{place}{}", self.kind.to_lowercase(), self.name(), self.namespace())
    }

    /// Its URL, or that of its collection if it has no name yet.
    pub fn path(&self) -> String {
        balsa_history::cluster::path(
            API_VERSION,
            self.namespace(),
            &(self.kind.to_lowercase() + "s"),
            self.name(),
        )
    }

    pub fn uid(&self) -> &str {
        self.metadata.uid.as_deref().unwrap_or_default()
    }

    pub fn created(&self) -> jiff::Timestamp {
        self.metadata.creation_timestamp.as_ref().map(|time| time.0).unwrap_or_default()
    }

    pub fn is_finished(&self) -> bool {
        self.status["phase"] == "Finished"
    }

    pub fn is_stopped(&self) -> bool {
        self.spec["stop"] == true || self.metadata.deletion_timestamp.is_some()
    }

    pub fn read_status<T: DeserializeOwned + Default>(&self) -> Result<T> {
        Option::deserialize(&self.status).map(Option::unwrap_or_default).context("read the status")
    }

    pub fn with_status(&self, status: &impl Serialize) -> Self {
        Self { status: serde_json::json!(status), ..self.clone() }
    }

    /// A new object that this one owns.
    pub fn child<const OTHER: usize>(&self, name: String, spec: Value) -> Object<OTHER> {
        let owner = OwnerReference {
            api_version: API_VERSION.to_owned(),
            kind: self.kind.clone(),
            name: self.name().to_owned(),
            uid: self.uid().to_owned(),
            controller: Some(true),
            block_owner_deletion: None,
        };
        let metadata = ObjectMeta {
            name: Some(name),
            namespace: self.metadata.namespace.clone(),
            owner_references: Some(vec![owner]),
            ..ObjectMeta::default()
        };
        Object {
            api_version: API_VERSION.to_owned(),
            kind: NAMES[OTHER].0.to_owned(),
            metadata,
            spec,
            status: Value::Null,
        }
    }
}

impl<const ROW: usize> k8s_openapi::Resource for Object<ROW> {
    const API_VERSION: &'static str = API_VERSION;
    const GROUP: &'static str = GROUP;
    const KIND: &'static str = NAMES[ROW].0;
    const VERSION: &'static str = "v1";
    const URL_PATH_SEGMENT: &'static str = NAMES[ROW].1;
    /// Our client goes by the namespace that it is given, and ignores this.
    type Scope = k8s_openapi::NamespaceResourceScope;
}

impl<const ROW: usize> k8s_openapi::Metadata for Object<ROW> {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
