//! Builds the discovery documents under `/api` and `/apis`.
//!
//! `/api` and `/apis` answer with the aggregated lists (v2, v2beta1) when asked to, else with the plain ones;
//! `/api/v1` and `/apis/<group>[/<version>]` are always plain. Everything is computed once for a set of kinds, with its ETag.

mod aggregated;
mod groups;
pub(crate) mod metrics;
mod ordered;
mod plain;

use std::collections::BTreeMap;

use balsa_kinds::kinds::Kinds;
use balsa_schema::error::ApiError;
use bytes::Bytes;
use serde_json::Value;
use sha2::{Digest, Sha512};

use crate::backends::aggregated::Aggregated;
use crate::negotiate::{self, ACCEPTED, Encoding};
use groups::{Answers, Group, groups};

/// A body, ready to be sent.
#[derive(Clone)]
pub struct Document {
    pub body: Bytes,
    pub content_type: &'static str,
    /// Quoted, as the header has it.
    pub etag: String,
}

impl Document {
    pub(crate) fn new(value: &Value, content_type: &'static str) -> Document {
        let body = serde_json::to_string(&ordered::Ordered(value)).expect("its keys are strings");
        let digest: String =
            Sha512::digest(body.as_bytes()).iter().map(|byte| format!("{byte:02X}")).collect();
        Document { body: Bytes::from(body), content_type, etag: format!("\"{digest}\"") }
    }

    /// True if the client's `If-None-Match` says that it has this very document.
    pub fn is_known(&self, if_none_match: &str) -> bool {
        if_none_match.split(',').any(|tag| matches!(tag.trim(), "*") || tag.trim() == self.etag)
    }
}

const JSON: &str = "application/json";
const V2: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const V2_BETA: &str = "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";

/// Which of the forms of `/api` and `/apis` a client asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    Plain,
    V2Beta,
    V2,
}

/// The documents about a set of kinds, and about what other API servers answer.
pub struct Discovery(BTreeMap<(String, Form), Document>);

impl Discovery {
    pub fn new(kinds: &Kinds, aggregated: &Aggregated) -> Discovery {
        Discovery(build(kinds, &groups(kinds, aggregated)))
    }

    /// The document at a path without a trailing slash, in the form and encoding that `accept` prefers; None for other paths.
    pub fn respond(&self, path: &str, accept: &str) -> Option<Result<(&Document, Encoding), ApiError>> {
        let path = path.trim_end_matches('/');
        let form = match path {
            "/api" | "/apis" => aggregated_form(accept),
            _ => None,
        };
        let (form, encoding) = match form {
            Some((form, encoding)) => (form, Some(encoding)),
            None => (Form::Plain, Encoding::of_plain(accept)),
        };
        let document = self.0.get(&(path.to_owned(), form))?;
        Some(encoding.map(|encoding| (document, encoding)).ok_or_else(|| ApiError::not_acceptable(ACCEPTED)))
    }

    /// Of all documents here, each once.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.0.keys().filter(|(_, form)| *form == Form::Plain).map(|(path, _)| path.as_str())
    }
}

fn build(kinds: &Kinds, groups: &[Group<'_>]) -> BTreeMap<(String, Form), Document> {
    let mut all = BTreeMap::new();
    for path in ["/api", "/apis"] {
        let is_core = path == "/api";
        let beta = aggregated::list(kinds, groups, "v2beta1", is_core);
        let stable = aggregated::list(kinds, groups, "v2", is_core);
        all.insert((path.to_owned(), Form::V2), Document::new(&stable, V2));
        all.insert((path.to_owned(), Form::V2Beta), Document::new(&beta, V2_BETA));
    }
    let mut plain = |path: String, value: Value| {
        all.insert((path, Form::Plain), Document::new(&value, JSON));
    };
    plain("/api".to_owned(), plain::versions(kinds));
    plain("/apis".to_owned(), plain::group_list(groups));
    for group in groups {
        let name = group.name;
        if !name.is_empty() {
            plain(format!("/apis/{name}"), plain::group(group));
        }
        for version in group.versions.iter().filter(|version| matches!(version.answers, Answers::Metrics)) {
            let api_version = format!("{}/{}", metrics::GROUP, version.name);
            plain(format!("/apis/{api_version}"), metrics::resource_list(&api_version));
        }
        let own = group.versions.iter().filter(|version| matches!(version.answers, Answers::Here));
        for version in own.map(|version| version.name) {
            let path =
                if name.is_empty() { format!("/api/{version}") } else { format!("/apis/{name}/{version}") };
            plain(path, plain::resource_list(kinds, name, version));
        }
    }
    all
}

/// The aggregated lists are for clients that ask for them by name, wherever in Accept.
fn aggregated_form(accept: &str) -> Option<(Form, Encoding)> {
    let versions = ["v2", "v2beta1"];
    let asked = negotiate::asked_version(accept, "apidiscovery.k8s.io", "APIGroupDiscoveryList", &versions);
    asked.map(|(encoding, version)| (if version == "v2" { Form::V2 } else { Form::V2Beta }, encoding))
}

#[cfg(test)]
mod discovery_test;
