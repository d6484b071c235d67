//! This server's entry in the StorageVersion of each built-in resource. A controller removes the entries of dead servers.
//!
//! Source: KEP-2339, the feature gate `StorageVersionAPI`.

use balsa_base::flags::kubernetes::Gate;
use balsa_kinds::kinds::{self, Kind, Kinds, common_encoding};
use balsa_kinds::meta::format_time;
use balsa_kinds::walk::{items, remove};
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{ensure, target};
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, Target, Writer};

const GROUP: &str = "internal.apiserver.k8s.io";
const VERSION: &str = "v1alpha1";

pub(super) async fn publish(api: &Api, server: &str) -> Result<(), ApiError> {
    let served = api.registry.load().builtin.clone();
    if !api.features.is_on(Gate::StorageVersionApi) || !served.has_version(GROUP, VERSION) {
        return Ok(());
    }
    for kind in kinds::known().all() {
        if kind.is_working_form() && api.cache.resource(kind).is_some() {
            let entry = json!({
                "apiServerID": server, "encodingVersion": kind.api_version(),
                "decodableVersions": versions(kinds::known(), kind), "servedVersions": versions(&served, kind),
            });
            let group = if kind.group.is_empty() { "core" } else { &kind.group };
            write(api, &format!("{group}.{}", kind.plural), &entry).await?;
        }
    }
    Ok(())
}

/// The versions among `kinds` that share their storage with `stored`.
fn versions(kinds: &Kinds, stored: &Kind) -> Vec<String> {
    kinds.all().iter().filter(|kind| kind.storage == stored.storage).map(|kind| kind.api_version()).collect()
}

async fn write(api: &Api, name: &str, entry: &Value) -> Result<(), ApiError> {
    let place = target(GROUP, VERSION, "storageversions", "", name)?;
    let present = api.guess_object(&place).await?;
    if present.is_some_and(|present| items(&present.value(), "/status/storageVersions").contains(entry)) {
        return Ok(());
    }
    let empty = json!({ "apiVersion": place.kind.api_version(), "kind": "StorageVersion", "metadata": { "name": name } });
    ensure(api, &place, empty).await?;
    let status = Target { subresource: "status".to_owned(), ..place };
    let writer = Writer::apiserver();
    let change = Change::tracked(&status, &writer, Aspect::Status);
    change.commit(api, |_, old| Ok(with_entry(old, entry, Timestamp::now()))).await.map(drop)
}

fn with_entry(old: &Value, entry: &Value, now: Timestamp) -> Value {
    let mut new = old.clone();
    let status = &mut new["status"];
    let servers = replaced(&status["storageVersions"], "apiServerID", entry.clone());
    let common = common_encoding(&servers);
    if common != status["commonEncodingVersion"].as_str() {
        status["conditions"] = replaced(&status["conditions"], "type", agreement(common, now)).into();
    }
    match common {
        Some(version) => status["commonEncodingVersion"] = version.into(),
        None => drop(remove(status, "commonEncodingVersion")),
    }
    status["storageVersions"] = servers.into();
    new
}

/// The list with `item` in place of the one that has the same `key`.
fn replaced(list: &Value, key: &str, item: Value) -> Vec<Value> {
    let mut list: Vec<Value> = items(list, "").iter().filter(|one| one[key] != item[key]).cloned().collect();
    list.push(item);
    list
}

fn agreement(common: Option<&str>, now: Timestamp) -> Value {
    let (status, reason, message) = match common {
        Some(_) => ("True", "CommonEncodingVersionSet", "Common encoding version set"),
        None => ("False", "CommonEncodingVersionUnset", "Common encoding version unset"),
    };
    json!({
        "type": "AllEncodingVersionsEqual", "status": status, "reason": reason, "message": message,
        "lastTransitionTime": format_time(now),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_a_common_version_while_all_servers_agree() {
        let mut object = json!({ "status": {} });
        for (server, version, common, agree) in
            [("a", "v1", Some("v1"), "True"), ("b", "v2", None, "False"), ("a", "v2", Some("v2"), "True")]
        {
            let entry = json!({ "apiServerID": server, "encodingVersion": version });
            object = with_entry(&object, &entry, Timestamp::UNIX_EPOCH);
            assert_eq!(object["status"]["commonEncodingVersion"].as_str(), common);
            assert_eq!(object["status"]["conditions"][0]["status"], agree);
        }
    }
}
