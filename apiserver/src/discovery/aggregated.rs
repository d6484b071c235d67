//! `APIGroupDiscoveryList`: all groups, versions and resources in one document.

use balsa_kinds::kinds::{Kind, Kinds, Subresource};
use serde_json::{Map, Value, json};
use smol_str::SmolStr;

use super::groups::{Answers, Group, Version};

/// The core group alone, or all others.
pub(super) fn list(kinds: &Kinds, groups: &[Group<'_>], version: &str, is_core: bool) -> Value {
    let groups = groups.iter().filter(|group| group.name.is_empty() == is_core);
    let items: Vec<Value> = groups.map(|group| group_item(kinds, group)).collect();
    json!({
        "kind": "APIGroupDiscoveryList",
        "apiVersion": format!("apidiscovery.k8s.io/{version}"),
        "metadata": {},
        "items": items,
    })
}

fn group_item(kinds: &Kinds, group: &Group<'_>) -> Value {
    let versions: Vec<Value> =
        group.versions.iter().map(|version| version_item(kinds, group.name, version)).collect();
    let mut metadata = json!({"creationTimestamp": null});
    if !group.name.is_empty() {
        metadata["name"] = json!(group.name);
    }
    json!({"metadata": metadata, "versions": versions})
}

fn version_item(kinds: &Kinds, group: &str, version: &Version<'_>) -> Value {
    let (resources, is_current) = match version.answers {
        Answers::Here => (own_resources(kinds, group, version.name), true),
        Answers::Metrics => (super::metrics::aggregated_resources(), true),
        Answers::Elsewhere(documents) => (documents.resources.as_ref().clone(), documents.is_current),
    };
    let mut item =
        json!({"version": version.name, "freshness": if is_current { "Current" } else { "Stale" }});
    // Of a server that has not answered yet, nothing is known.
    if resources.is_array() {
        item["resources"] = resources;
    }
    item
}

fn own_resources(kinds: &Kinds, group: &str, version: &str) -> Value {
    let served = kinds.all().iter().filter(|kind| kind.group == group && kind.version == version);
    let mut served: Vec<&Kind> = served.map(AsRef::as_ref).collect();
    served.sort_by_key(|kind| kind.plural.as_str());
    served.into_iter().map(resource).collect()
}

fn resource(kind: &Kind) -> Value {
    let mut out = Map::new();
    out.insert("resource".to_owned(), kind.plural.as_str().into());
    // Empty group and version mean those of the enclosing entry.
    out.insert("responseKind".to_owned(), json!({"group": "", "version": "", "kind": kind.kind.as_str()}));
    out.insert("scope".to_owned(), if kind.namespaced { "Namespaced" } else { "Cluster" }.into());
    out.insert("singularResource".to_owned(), kind.singular.as_str().into());
    out.insert("verbs".to_owned(), kind.offered_verbs().into());
    if !kind.short_names.is_empty() {
        out.insert("shortNames".to_owned(), texts(&kind.short_names));
    }
    if !kind.categories.is_empty() {
        out.insert("categories".to_owned(), texts(&kind.categories));
    }
    if !kind.subresources.is_empty() {
        out.insert(
            "subresources".to_owned(),
            kind.subresources.iter().map(|one| subresource(kind, one)).collect(),
        );
    }
    Value::Object(out)
}

pub(super) fn texts(words: &[SmolStr]) -> Value {
    words.iter().map(SmolStr::as_str).collect()
}

fn subresource(parent: &Kind, subresource: &Subresource) -> Value {
    json!({
        "subresource": subresource.name,
        "responseKind": {
            "group": subresource.group,
            "version": subresource.version,
            "kind": subresource.kind_of(parent),
        },
        "verbs": subresource.verbs,
    })
}
