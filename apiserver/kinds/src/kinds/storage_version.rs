//! StorageVersions: for one resource, the version in which each API server writes it and the versions that it can read.

use std::collections::HashSet;

use balsa_machinery::names;
use serde_json::Value;

use super::cursor::{Cursor, judge};
use super::{Hooks, lifecycle};
use crate::walk::{items, set_absent, text};

pub(super) const HOOKS: Hooks = Hooks {
    default: |version| set_absent(version, "spec", serde_json::Map::new()),
    prepare_status: lifecycle::keep_metadata,
    validate_status: |new, _| judge(new, |new| status(new.at("status"))),
    name,
    ..Hooks::NONE
};

/// The version in which all of these servers write, if they agree.
pub fn common_encoding(servers: &[Value]) -> Option<&str> {
    let first = text(servers.first()?, "/encodingVersion");
    servers.iter().all(|server| text(server, "/encodingVersion") == first).then_some(first)
}

fn name(name: &str) -> Vec<String> {
    let Some((group, resource)) = name.rsplit_once('.') else {
        return vec!["name must be in the form of <group>.<resource>".to_owned()];
    };
    let of_group = prefixed("the group segment", names::dns_subdomain(group));
    of_group.chain(prefixed("the resource segment", names::dns_label_1035(resource))).collect()
}

fn api_version(name: &str) -> Vec<String> {
    let (group, version) = name.split_once('/').unwrap_or(("core", name));
    let of_group = prefixed("group part:", names::dns_subdomain(group));
    of_group.chain(prefixed("version part:", names::dns_label_1035(version))).collect()
}

fn prefixed(part: &str, complaints: Vec<String>) -> impl Iterator<Item = String> {
    complaints.into_iter().map(move |why| format!("{part} {why}"))
}

fn status(status: Cursor) {
    let (servers, common) = (status.at("storageVersions"), status.at("commonEncodingVersion"));
    servers.unique("apiServerID");
    servers.items().for_each(server);
    match (common_encoding(items(servers.value, "")), common.value.as_str()) {
        (None, Some(_)) => common.invalid(
            "should be nil if servers do not agree on the same encoding version, or if there is no server \
             reporting the supported versions yet",
        ),
        (Some(actual), None) => common.invalid(format!("the common encoding version is {actual}")),
        (Some(actual), Some(said)) if actual != said => {
            common.invalid(format!("the actual common encoding version is {actual}"));
        }
        _ => {}
    }
    status.at("conditions").unique("type");
    for condition in status.at("conditions").items() {
        condition.at("type").name(names::qualified);
        condition.at("status").name(names::qualified);
        condition.require_all(&["reason", "message"]);
    }
}

fn server(server: Cursor) {
    server.at("apiServerID").name(names::dns_subdomain);
    let (encoding, decodable) = (server.at("encodingVersion"), server.at("decodableVersions"));
    encoding.name(api_version);
    decodable.items().for_each(|version| version.name(api_version));
    let known: HashSet<&str> = decodable.items().map(|version| version.text()).collect();
    if !known.contains(encoding.text()) {
        decodable.invalid(format!("decodableVersions must include encodingVersion {}", encoding.text()));
    }
    for served in server.at("servedVersions").items().filter(|served| !known.contains(served.text())) {
        served.invalid("must be included in decodableVersions");
    }
}
