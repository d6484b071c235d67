//! What an API service says of itself: its resources, and its part of both OpenAPI documents.
//!
//! Asked for by one task, kept with their tags, and shown by [`crate::discovery`] and [`crate::openapi`]. What was said last stays
//! while the server does not answer.

use std::sync::Arc;

use balsa_cel as cel;
use balsa_kinds::document::Document;
use balsa_kinds::walk::{items, text};
use http::StatusCode;
use http::header::{ACCEPT, CONTENT_TYPE, HeaderName, IF_NONE_MATCH};
use serde_json::{Value, json};

use super::ask::{Told, ask};
use super::legacy::resources;
use crate::backends::aggregated::Documents;
use crate::backends::backend::Backend;
use crate::openapi::part_of;

const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
                          application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";

impl Documents {
    /// The same, of a server that does not answer any more.
    pub fn stale(&self) -> Documents {
        Documents { is_current: false, ..self.clone() }
    }

    /// With the resources as the server lists them now.
    pub async fn listed(&self, backend: &Backend, base: &str) -> Documents {
        let mut new = self.clone();
        match new.renew_resources(backend, base).await {
            Ok(()) => Documents { is_current: true, ..new },
            Err(why) => {
                tracing::warn!(api_service = backend.name, why, "an API service does not say what it serves");
                self.stale()
            }
        }
    }

    /// With the schemas as the server describes them now; it need not do so.
    pub async fn described(&self, backend: &Backend, base: &str) -> Documents {
        let mut new = self.clone();
        match ask(backend, base, "/openapi/v3", &[]).await {
            Ok(told) if told.status == StatusCode::OK => new.v3_url = v3_url(backend, &told),
            Ok(told) if told.status == StatusCode::NOT_FOUND => new.v3_url = None,
            Ok(_) | Err(_) => {}
        }
        if let Some((v2, tag)) = new.renewed_v2(backend, base).await {
            (new.v2, new.tags[1]) = (v2, tag);
        }
        new
    }

    async fn renew_resources(&mut self, backend: &Backend, base: &str) -> Result<(), String> {
        let told = ask(backend, base, "/apis", &[(ACCEPT, AGGREGATED), known(&self.tags[0])]).await?;
        match told.status {
            StatusCode::NOT_MODIFIED => return Ok(()),
            StatusCode::SERVICE_UNAVAILABLE => return Err("the server answered 503".to_owned()),
            StatusCode::OK if told.header(&CONTENT_TYPE).contains("as=APIGroupDiscoveryList") => {
                let list: Value = serde_json::from_slice(&told.body).map_err(|error| error.to_string())?;
                told.etag().clone_into(&mut self.tags[0]);
                self.resources = Arc::new(listed(&list, backend));
                return Ok(());
            }
            _ => {}
        }
        // It knows no aggregated list.
        self.tags[0].clear();
        let told = ask(backend, base, &backend.path(), &[]).await?;
        if told.status != StatusCode::OK {
            return Err(format!("the server answered {} for {}", told.status, backend.path()));
        }
        let list: Value = serde_json::from_slice(&told.body).map_err(|error| error.to_string())?;
        self.resources = Arc::new(resources(&list));
        Ok(())
    }

    /// None: as it was.
    async fn renewed_v2(&self, backend: &Backend, base: &str) -> Option<(Option<Arc<Document>>, String)> {
        let told = ask(backend, base, "/openapi/v2", &[known(&self.tags[1])]).await.ok()?;
        match told.status {
            StatusCode::OK => {
                // The document has megabytes.
                cel::aside(|| {
                    let whole: Value = serde_json::from_slice(&told.body).ok()?;
                    let part = part_of(whole, &format!("{}/", backend.path()));
                    let document = part.map(|part| Arc::new(Document::new(part.to_string().as_bytes())));
                    Some((document, told.etag().to_owned()))
                })
            }
            StatusCode::NOT_FOUND => Some((None, String::new())),
            _ => None,
        }
    }
}

/// A tag that no document has, if there is none.
fn known(tag: &str) -> (HeaderName, &str) {
    (IF_NONE_MATCH, if tag.is_empty() { "\"\"" } else { tag })
}

/// The resources of this version in an aggregated list.
fn listed(list: &Value, backend: &Backend) -> Value {
    let group = items(list, "/items").iter().find(|group| text(group, "/metadata/name") == backend.group);
    let versions = group.map(|group| items(group, "/versions")).unwrap_or_default();
    let version = versions.iter().find(|version| text(version, "/version") == backend.version);
    let mut resources = version.map_or_else(|| json!([]), |version| version["resources"].clone());
    // Older clients fail where it is missing.
    let complete = |entry: &mut Value| {
        if entry["responseKind"].is_null() {
            entry["responseKind"] = json!({ "group": "", "version": "", "kind": "" });
        }
    };
    for resource in resources.as_array_mut().into_iter().flatten().filter(|resource| resource.is_object()) {
        complete(resource);
        let below = resource.get_mut("subresources").and_then(Value::as_array_mut);
        below.into_iter().flatten().filter(|entry| entry.is_object()).for_each(complete);
    }
    resources
}

fn v3_url(backend: &Backend, told: &Told) -> Option<String> {
    let index: Value = serde_json::from_slice(&told.body).ok()?;
    let entry = index["paths"].get(backend.path().trim_start_matches('/'))?;
    entry["serverRelativeURL"].as_str().map(str::to_owned)
}
