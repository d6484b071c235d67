//! The parts that all kinds have in common: their metadata, and a typed spec and status.

use anyhow::{Context, Result};
use balsa_machinery::chaos::GROUP;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::API_VERSION;
use super::decoded::Decoded;

/// The spec of a kind names the type of its status.
pub trait HasStatus: DeserializeOwned + Send + Sync + 'static {
    type Status: Clone + Default + Serialize + DeserializeOwned + Send + Sync;
}

pub trait Kind {
    const NAME: &str;
    const PLURAL: &str;
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", bound = "")]
pub struct Object<S: HasStatus, const OF_CLUSTER: bool = false> {
    api_version: String,
    kind: String,
    pub metadata: ObjectMeta,
    pub spec: Decoded<S>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Decoded<S::Status>>,
}

impl<S: HasStatus, const OF_CLUSTER: bool> Clone for Object<S, OF_CLUSTER> {
    fn clone(&self) -> Self {
        self.cast()
    }
}

impl<S: HasStatus, const OF_CLUSTER: bool> Object<S, OF_CLUSTER> {
    pub fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    pub fn is_of_cluster(&self) -> bool {
        self.namespace().is_empty()
    }

    /// The scope in the type only chooses the URL of a request.
    pub fn cast<const OTHER: bool>(&self) -> Object<S, OTHER> {
        Object {
            api_version: self.api_version.clone(),
            kind: self.kind.clone(),
            metadata: self.metadata.clone(),
            spec: self.spec.clone(),
            status: self.status.clone(),
        }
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

    pub fn is_deleting(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    /// Returns `None` if it has none yet, or an unreadable one.
    pub fn status(&self) -> Option<&S::Status> {
        self.status.as_ref()?.ok()
    }

    /// An object without a status has the default one.
    pub fn read_status(&self) -> Result<S::Status> {
        let status = self.status.as_ref().map(Decoded::get).transpose().context("read the status")?;
        Ok(status.cloned().unwrap_or_default())
    }

    pub fn with_status(&self, status: &S::Status) -> Self {
        Self { status: Some(Decoded::of(status)), ..self.clone() }
    }

    /// Returns a new object that this one owns.
    pub fn child<C: HasStatus>(&self, name: String, spec: Decoded<C>) -> Object<C, OF_CLUSTER>
    where
        Object<C, OF_CLUSTER>: Kind,
    {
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
            kind: Object::<C, OF_CLUSTER>::NAME.to_owned(),
            metadata,
            spec,
            status: None,
        }
    }
}

impl<S: HasStatus, const OF_CLUSTER: bool> k8s_openapi::Resource for Object<S, OF_CLUSTER>
where
    Self: Kind,
{
    const API_VERSION: &'static str = API_VERSION;
    const GROUP: &'static str = GROUP;
    const KIND: &'static str = Self::NAME;
    const VERSION: &'static str = "v1";
    const URL_PATH_SEGMENT: &'static str = Self::PLURAL;
    /// Our client goes by the namespace that it is given, and ignores this.
    type Scope = k8s_openapi::NamespaceResourceScope;
}

impl<S: HasStatus, const OF_CLUSTER: bool> k8s_openapi::Metadata for Object<S, OF_CLUSTER>
where
    Self: Kind,
{
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
