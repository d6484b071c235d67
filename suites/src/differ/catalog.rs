//! What there is to test: each resource that both servers let clients create, with its sample and upstream's schema.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result};
use balsa_machinery::json::{entries, flag, items, text};
use serde::Deserialize;
use serde_json::Value;

use super::client::{Client, Request};
use super::data;

/// The namespace of `setup.yaml`.
pub(super) const NAMESPACE: &str = "differ";

pub(super) struct Catalog {
    pub resources: Vec<Resource>,
    pub schemas: Schemas,
}

pub(super) struct Resource {
    /// `apps/v1/deployments`
    pub id: String,
    pub collection: String,
    /// False for reviews, which can only be created.
    pub is_stored: bool,
    pub sample: Sample,
}

/// An entry of `samples.yaml`.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Sample {
    pub object: Value,
    /// For each subresource a valid body of another kind, or a merge patch for the object.
    #[serde(default)]
    pub subresources: BTreeMap<String, Value>,
}

/// The definitions of an OpenAPI v2 document.
pub(super) struct Schemas(pub Value);

impl Catalog {
    /// Fails if upstream serves a resource that has no sample. One that Balsa lacks shows as a difference.
    pub async fn discover(upstream: &mut Client, folder: &Path) -> Result<Self> {
        let samples: Vec<Sample> = data::read(folder, "samples.yaml")?;
        let groups = upstream.expect(&Request::get("/apis")).await?;
        let versions = items(&groups, "/groups").iter().flat_map(|group| items(group, "/versions"));
        let mut resources = Vec::new();
        for version in ["v1"].into_iter().chain(versions.map(|version| text(version, "/groupVersion"))) {
            let root = if version == "v1" { "/api/v1".to_owned() } else { format!("/apis/{version}") };
            for listed in items(&upstream.expect(&Request::get(&root)).await?, "/resources") {
                let (name, kind) = (text(listed, "/name"), text(listed, "/kind"));
                let has_verb = |verb: &str| items(listed, "/verbs").contains(&verb.into());
                if name.contains('/') || !has_verb("create") {
                    continue;
                }
                let scope = if flag(listed, "/namespaced") {
                    format!("/namespaces/{NAMESPACE}")
                } else {
                    String::new()
                };
                let matching = samples
                    .iter()
                    .filter(|sample| sample.object["apiVersion"] == version && sample.object["kind"] == kind);
                let mut matching = matching.peekable();
                matching.peek().with_context(|| format!("samples.yaml has no {kind} of {version}"))?;
                resources.extend(matching.map(|sample| Resource {
                    id: format!("{version}/{name}"),
                    collection: format!("{root}{scope}/{name}"),
                    is_stored: has_verb("get"),
                    sample: sample.clone(),
                }));
            }
        }
        resources.sort_by(|a, b| a.id.cmp(&b.id));
        // The document is merged in the background, and lacks some kinds at first.
        let is_complete = |document: &Value| {
            resources
                .iter()
                .all(|resource| definition(&document["definitions"], &resource.sample.object).is_some())
        };
        let mut document = upstream.wait(&Request::get("/openapi/v2"), is_complete).await?;
        Ok(Self { resources, schemas: Schemas(document["definitions"].take()) })
    }
}

impl Schemas {
    /// The schema of the kind that an object names; null if it is unknown.
    pub fn of(&self, object: &Value) -> &Value {
        definition(&self.0, object).unwrap_or(&Value::Null)
    }

    /// Follows a reference. Also returns the name of the type, such as `Quantity`, if there is one.
    pub fn resolve<'s>(&'s self, schema: &'s Value) -> (&'s Value, &'s str) {
        match text(schema, "/$ref").strip_prefix("#/definitions/") {
            Some(name) => (&self.0[name], name.rsplit('.').next().unwrap_or(name)),
            None => (schema, ""),
        }
    }

    /// The schema of a member or an item; null if it is unknown.
    pub fn child<'s>(&'s self, schema: &'s Value, key: &str) -> &'s Value {
        let (schema, _) = self.resolve(schema);
        let known =
            schema["properties"].get(key).or(schema.get("items")).or(schema.get("additionalProperties"));
        known.unwrap_or(&Value::Null)
    }
}

fn definition<'d>(definitions: &'d Value, object: &Value) -> Option<&'d Value> {
    let api_version = text(object, "/apiVersion");
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    entries(definitions, "").map(|(_, schema)| schema).find(|schema| {
        let mut kinds = items(schema, "/x-kubernetes-group-version-kind").iter();
        kinds.any(|named| {
            named["kind"] == object["kind"] && named["group"] == group && named["version"] == version
        })
    })
}
