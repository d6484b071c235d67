//! Builds the documents under `/openapi/v2` and `/openapi/v3`.
//!
//! kubectl builds patches, explains fields and checks which query parameters a server knows from these documents, so
//! they carry list and patch keys, group-version-kinds and every parameter of every verb. Sources: structure and texts
//! from `k8s-openapi`, merge facts from [`balsa_schema`], paths from the table of [`balsa_kinds::kinds`].
//! Documents are built on first request, one at a time, and kept compressed until the kinds that they
//! are about change; nothing of the building stays in memory. Their ETag is a hash of their content.

mod definitions;
mod gnostic;
mod gnostic_convert;
mod operations;
mod parameters;
mod parts;
mod render;
mod respond;
mod v2;
mod v2_stream;
mod v3;

pub(crate) mod types;

#[cfg(test)]
mod completeness_test;
#[cfg(test)]
mod generate;
#[cfg(test)]
mod openapi_test;

pub use parts::part_of;
pub use respond::respond;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use balsa_kinds::custom::publish;
use balsa_kinds::kinds::{Kind, Kinds};
use serde_json::{Value, json};
use sha2::{Digest, Sha512};

use crate::backends::aggregated::Aggregated;

pub use balsa_kinds::document::Document;

/// The version that the documents describe.
const API_LEVEL: &str = "v1.37.0";

/// The documents about a set of kinds.
pub struct OpenApi {
    built_in: Vec<Arc<Kind>>,
    custom: Vec<Arc<Kind>>,
    v2_json: OnceLock<Document>,
    v2_protobuf: OnceLock<Document>,
    v3_index: OnceLock<Document>,
    /// By path: `api/v1`, `apis/apps/v1`.
    v3: BTreeMap<String, Arc<GroupVersion>>,
    /// Other servers describe what they answer.
    aggregated: Arc<Aggregated>,
}

/// One document of v3, and the kinds that it is about.
struct GroupVersion {
    group: String,
    version: String,
    kinds: Vec<Arc<Kind>>,
    document: OnceLock<Document>,
}

impl OpenApi {
    /// A group version whose kinds are those of before keeps its document.
    pub fn new(kinds: &Kinds, aggregated: Arc<Aggregated>, previous: Option<&OpenApi>) -> OpenApi {
        let mut v3 = BTreeMap::new();
        for group in kinds.groups() {
            for version in kinds.versions(group) {
                let mine = kinds.all().iter().filter(|kind| kind.group == group && kind.version == version);
                let mine: Vec<Arc<Kind>> = mine.cloned().collect();
                let path = base_path(group, version);
                let known = previous.and_then(|previous| previous.v3.get(&path));
                let entry = match known.filter(|known| are_same(&known.kinds, &mine)) {
                    Some(known) => known.clone(),
                    None => Arc::new(GroupVersion {
                        group: group.to_owned(),
                        version: version.to_owned(),
                        kinds: mine,
                        document: OnceLock::new(),
                    }),
                };
                v3.insert(path, entry);
            }
        }
        let (custom, built_in) = kinds.all().iter().cloned().partition(|kind| kind.custom.is_some());
        OpenApi {
            built_in,
            custom,
            v2_json: OnceLock::new(),
            v2_protobuf: OnceLock::new(),
            v3_index: OnceLock::new(),
            v3,
            aggregated,
        }
    }

    /// The whole API in Swagger 2.0.
    pub fn v2_json(&self) -> &Document {
        self.v2_json.get_or_init(|| v2_stream::json(&self.v2_base(), &self.custom))
    }

    /// The same as `openapi.v2.Document`.
    pub fn v2_protobuf(&self) -> &Document {
        self.v2_protobuf.get_or_init(|| v2_stream::protobuf(&self.v2_base(), &self.custom))
    }

    /// Which group versions have a document, and at which URL.
    pub fn v3_index(&self) -> &Document {
        self.v3_index.get_or_init(|| Document::new(self.index().to_string().as_bytes()))
    }

    /// The document of `api/v1` or `apis/<group>/<version>`; None if it is not served.
    pub fn v3_group_version(&self, path: &str) -> Option<&Document> {
        let entry = self.v3.get(path)?;
        Some(entry.document.get_or_init(|| {
            let document = v3::document(&entry.group, &entry.version, &entry.kinds);
            Document::new(document.to_string().as_bytes())
        }))
    }

    /// The hash in the URL of a document. For custom kinds it is made of what the document is made from, so that the index
    /// builds none of theirs.
    fn v3_hash(&self, path: &str) -> Option<String> {
        let kinds = &self.v3.get(path)?.kinds;
        if kinds.iter().all(|kind| kind.custom.is_none()) {
            return Some(self.v3_group_version(path)?.hash().to_owned());
        }
        let mut digest = Sha512::new_with_prefix(env!("CARGO_PKG_VERSION"));
        // It holds the definitions that all documents share.
        digest.update(self.v3_group_version("api/v1")?.hash());
        for kind in kinds {
            digest
                .update(kind.custom.as_ref().map_or(kind.plural.as_str(), |custom| custom.definition.hash()));
        }
        Some(digest.finalize().iter().map(|byte| format!("{byte:02X}")).collect())
    }

    /// Everything but the custom kinds.
    fn v2_base(&self) -> Value {
        let mut document = v2::document(&self.built_in);
        for part in self.aggregated.all().filter_map(|followed| followed.documents.v2.as_ref()) {
            if let Ok(part) = serde_json::from_slice(&part.plain()) {
                parts::join(&mut document, part);
            }
        }
        document
    }

    fn index(&self) -> Value {
        let paths = self.v3.keys().map(|path| {
            let hash = self.v3_hash(path).expect("the key is in the map");
            (path.clone(), json!({ "serverRelativeURL": format!("/openapi/v3/{path}?hash={hash}") }))
        });
        let others = self.aggregated.all().filter_map(|followed| {
            let path = followed.backend.path().trim_start_matches('/').to_owned();
            Some((path, json!({ "serverRelativeURL": followed.documents.v3_url.as_ref()? })))
        });
        json!({ "paths": paths.chain(others).collect::<serde_json::Map<_, _>>() })
    }
}

fn are_same(some: &[Arc<Kind>], others: &[Arc<Kind>]) -> bool {
    some.len() == others.len() && some.iter().zip(others).all(|(one, other)| Arc::ptr_eq(one, other))
}

/// The schemas of custom kinds, which their definitions bring along.
fn custom_schemas(kinds: &[Arc<Kind>], openapi: publish::OpenApi) -> Vec<(String, Value)> {
    let mut schemas = Vec::new();
    for kind in kinds {
        let Some(custom) = &kind.custom else { continue };
        let Ok(definition) = serde_json::from_slice::<Value>(&custom.definition.plain()) else { continue };
        let versions = definition["spec"]["versions"].as_array();
        if let Some(version) = versions.into_iter().flatten().find(|one| one["name"] == kind.version.as_str())
        {
            schemas.extend(publish::schemas(&definition, version, openapi));
        }
    }
    schemas
}

/// `api/v1`, `apis/apps/v1`
fn base_path(group: &str, version: &str) -> String {
    if group.is_empty() { format!("api/{version}") } else { format!("apis/{group}/{version}") }
}
