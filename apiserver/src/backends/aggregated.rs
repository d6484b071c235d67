//! The API services that other servers answer, as the registry has them at a moment. Immutable.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_kinds::document::Document;
use balsa_kinds::priority::{self, Priority};
use serde_json::Value;

use super::backend::Backend;

/// Group and version.
pub type GroupVersion = (String, String);

#[derive(Default)]
pub struct Aggregated {
    pub(crate) services: BTreeMap<GroupVersion, Followed>,
    /// Of versions that this server answers itself, where their objects say another one than is usual.
    pub(crate) priorities: BTreeMap<GroupVersion, Priority>,
    /// Whether this server answers the Metrics API while no other does.
    pub(crate) has_builtin_metrics: bool,
}

#[derive(Clone)]
pub struct Followed {
    pub backend: Arc<Backend>,
    pub priority: Priority,
    pub documents: Documents,
}

impl Aggregated {
    pub fn get(&self, group: &str, version: &str) -> Option<&Followed> {
        if self.services.is_empty() {
            return None;
        }
        self.services.get(&(group.to_owned(), version.to_owned()))
    }

    pub fn all(&self) -> impl Iterator<Item = &Followed> {
        self.services.values()
    }

    /// Who answers `/apis/GROUP/VERSION` and what is below it, if not this server.
    pub fn answers(&self, path: &str) -> Option<&Arc<Backend>> {
        if self.services.is_empty() {
            return None;
        }
        let mut parts = path.split('/').filter(|part| !part.is_empty());
        let (Some("apis"), Some(group), Some(version)) = (parts.next(), parts.next(), parts.next()) else {
            return None;
        };
        self.get(group, version).map(|followed| &followed.backend)
    }

    /// Of a version that this server answers itself.
    pub fn local_priority(&self, group: &str, version: &str) -> Priority {
        let told = self.priorities.get(&(group.to_owned(), version.to_owned()));
        told.copied().unwrap_or_else(|| priority::local(group, version))
    }
}

#[derive(Clone, Default)]
pub struct Documents {
    /// As aggregated discovery lists them.
    pub resources: Arc<Value>,
    /// The server has answered when it was asked last.
    pub is_current: bool,
    /// Where it has its OpenAPI v3, with the hash of the content in it.
    pub v3_url: Option<String>,
    /// Its paths of OpenAPI v2, and the definitions that they need.
    pub v2: Option<Arc<Document>>,
    /// Of the aggregated list and of the whole OpenAPI v2.
    pub(crate) tags: [String; 2],
}

impl PartialEq for Documents {
    fn eq(&self, other: &Documents) -> bool {
        let hash = |documents: &Documents| documents.v2.as_ref().map(|document| document.hash().to_owned());
        self.is_current == other.is_current
            && self.v3_url == other.v3_url
            && self.resources == other.resources
            && hash(self) == hash(other)
    }
}
