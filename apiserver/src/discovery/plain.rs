//! The plain documents: `APIVersions`, `APIGroupList`, `APIGroup`, `APIResourceList`.

use balsa_kinds::kinds::{Kind, Kinds, StorageClass, Subresource};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::aggregated::texts;
use super::groups::{Group, Version};

/// `/api`
pub(super) fn versions(kinds: &Kinds) -> Value {
    json!({"kind": "APIVersions", "versions": kinds.versions(""), "serverAddressByClientCIDRs": []})
}

/// `/apis`
pub(super) fn group_list(groups: &[Group<'_>]) -> Value {
    let named = groups.iter().filter(|group| !group.name.is_empty());
    let groups: Vec<Value> = named.map(group_entry).collect();
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
}

/// `/apis/<group>`
pub(super) fn group(group: &Group<'_>) -> Value {
    let mut entry = group_entry(group);
    entry["kind"] = json!("APIGroup");
    entry["apiVersion"] = json!("v1");
    entry
}

fn group_entry(group: &Group<'_>) -> Value {
    let of = |version: &Version<'_>| json!({"groupVersion": format!("{}/{}", group.name, version.name), "version": version.name});
    let versions: Vec<Value> = group.versions.iter().map(of).collect();
    json!({"name": group.name, "versions": versions, "preferredVersion": versions.first()})
}

/// `/api/v1`, `/apis/<group>/<version>`
pub(super) fn resource_list(kinds: &Kinds, group: &str, version: &str) -> Value {
    let served = kinds.all().iter().filter(|kind| kind.group == group && kind.version == version);
    let mut resources: Vec<Value> = served.flat_map(|kind| entries(kind)).collect();
    resources.sort_by_key(|entry| entry["name"].as_str().unwrap_or_default().to_owned());
    let group_version = if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
    let mut list = json!({"kind": "APIResourceList", "groupVersion": group_version, "resources": resources});
    // The core group's list has no apiVersion: it is older than the others.
    if !group.is_empty() {
        list["apiVersion"] = json!("v1");
    }
    list
}

fn entries(kind: &Kind) -> Vec<Value> {
    std::iter::once(resource(kind))
        .chain(kind.subresources.iter().map(|sub| subresource(kind, sub)))
        .collect()
}

fn resource(kind: &Kind) -> Value {
    let mut entry = Map::new();
    entry.insert("name".to_owned(), kind.plural.as_str().into());
    entry.insert("singularName".to_owned(), kind.singular.as_str().into());
    entry.insert("namespaced".to_owned(), kind.namespaced.into());
    entry.insert("kind".to_owned(), kind.kind.as_str().into());
    entry.insert("verbs".to_owned(), kind.offered_verbs().into());
    if !kind.short_names.is_empty() {
        entry.insert("shortNames".to_owned(), texts(&kind.short_names));
    }
    if !kind.categories.is_empty() {
        entry.insert("categories".to_owned(), texts(&kind.categories));
    }
    if kind.storage != StorageClass::Virtual {
        entry.insert("storageVersionHash".to_owned(), storage_version_hash(kind.stored()).into());
    }
    Value::Object(entry)
}

fn subresource(kind: &Kind, subresource: &Subresource) -> Value {
    let mut entry = json!({
        "name": format!("{}/{}", kind.plural, subresource.name),
        "singularName": "",
        "namespaced": kind.namespaced,
        "kind": subresource.kind_of(kind),
        "verbs": subresource.verbs,
    });
    if !subresource.version.is_empty() {
        entry["group"] = json!(subresource.group);
        entry["version"] = json!(subresource.version);
    }
    entry
}

/// Tells clients when the stored form changes: the head of a digest of group, version and kind.
fn storage_version_hash(stored: &Kind) -> String {
    let words = format!("{}/{}/{}", stored.group, stored.version, stored.kind);
    STANDARD.encode(&Sha256::digest(words.as_bytes())[..8])
}
