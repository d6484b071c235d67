//! One APIService for each group and version that is served here, as the stock aggregator registers them. Those of custom
//! resources come and go with their definitions.
//!
//! Only objects with the stock label are this server's. One without it is somebody's, and stays as it is.

use std::collections::BTreeMap;

use balsa_kinds::priority::{self, BUILTIN, OPTIONAL, Priority};
use balsa_schema::error::ApiError;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::{ensure, target};
use crate::cache::ApiObject;
use crate::limits;
use crate::operations::delete::delete;
use crate::operations::update;
use crate::pipeline::{Api, Writer};
use crate::request::{DeleteOptions, Preconditions};

const LABEL: &str = "kube-aggregator.kubernetes.io/automanaged";
/// The label's value for versions that come from definitions.
const ALWAYS: &str = "true";
/// Its value for built-in versions.
const ON_START: &str = "onstart";

pub(super) async fn ensure_all(api: &Api) -> Result<(), ApiError> {
    let served = api.registry.load().builtin.clone();
    let mut writes = Vec::new();
    for (group, version, priority) in BUILTIN.iter().chain(OPTIONAL) {
        if served.has_version(group, version) {
            writes.push(futures::FutureExt::boxed(make(api, object(group, version, *priority, ON_START))));
        } else if let Err(error) = withdraw(api, format!("{version}.{group}")).await {
            tracing::warn!(%error, "the API service of a version that is switched off remains");
        }
    }
    super::together(writes).await
}

/// Removes the entry of a version that is switched off. This happens only at the start: another server may still serve it.
async fn withdraw(api: &Api, name: String) -> Result<(), ApiError> {
    let found = api.guess_object(&target("apiregistration.k8s.io", "v1", "apiservices", "", &name)?).await?;
    match found.filter(|object| object.labels().get(LABEL).is_some_and(|value| value == ON_START)) {
        Some(object) => act(api, Action::Delete(name, object.uid.to_string())).await,
        None => Ok(()),
    }
}

/// Goes on until `shutdown`. All definitions must be served when it starts.
pub(super) async fn keep(api: &Api, shutdown: &CancellationToken) {
    let Ok(place) = target("apiregistration.k8s.io", "v1", "apiservices", "", "") else { return };
    let Some(resource) = api.cache.resource(&place.kind) else { return };
    let (mut objects, mut registry) = (resource.subscribe(), api.registry.subscribe());
    let work = async {
        loop {
            objects.mark_unchanged();
            registry.mark_unchanged();
            let present = resource.current().objects.clone();
            for action in plan(&wanted(api), present.values().map(AsRef::as_ref)) {
                if let Err(error) = act(api, action).await {
                    tracing::warn!(%error, "the API services do not show all that is served yet");
                }
            }
            // Others may want them to be different, and write as often.
            tokio::time::sleep(limits::API_SERVICES_PAUSE).await;
            // Both senders live as long as the server.
            tokio::select! {
                _ = objects.changed() => {}
                _ = registry.changed() => {}
            }
        }
    };
    tokio::select! {
        () = work => {}
        () = shutdown.cancelled() => {}
    }
}

/// By name.
type Objects = BTreeMap<String, Value>;

fn wanted(api: &Api) -> Objects {
    let registry = api.registry.load();
    let kinds = &registry.kinds;
    let versions = kinds
        .groups()
        .into_iter()
        .flat_map(|group| kinds.versions(group).into_iter().map(move |version| (group, version)));
    let own = versions.filter(|(group, _)| *group != "apiregistration.k8s.io").map(|(group, version)| {
        let syncs = if registry.builtin.has_version(group, version) { ON_START } else { ALWAYS };
        let object = object(group, version, priority::local(group, version), syncs);
        (format!("{version}.{group}"), object)
    });
    own.collect()
}

#[derive(Debug)]
enum Action {
    Create(Value),
    Update(Value),
    /// Name and UID.
    Delete(String, String),
}

fn plan<'o>(wanted: &Objects, present: impl Iterator<Item = &'o ApiObject>) -> Vec<Action> {
    let mut missing = wanted.clone();
    let mut actions = Vec::new();
    for object in present {
        let wanted = missing.remove(object.name.as_str());
        if object.labels().get(LABEL).map(String::as_str) != Some(ALWAYS) {
            continue;
        }
        match wanted {
            None => actions.push(Action::Delete(object.name.to_string(), object.uid.to_string())),
            Some(wanted) => {
                let mut value = object.value();
                if value["spec"] != wanted["spec"] {
                    value["spec"] = wanted["spec"].clone();
                    actions.push(Action::Update(value));
                }
            }
        }
    }
    actions.extend(missing.into_values().map(Action::Create));
    actions
}

async fn act(api: &Api, action: Action) -> Result<(), ApiError> {
    let place = |name: &str| target("apiregistration.k8s.io", "v1", "apiservices", "", name);
    let done = match action {
        Action::Create(object) => return make(api, object).await,
        Action::Update(object) => {
            let place = place(object["metadata"]["name"].as_str().unwrap_or_default())?;
            update::update(api, &place, &Writer::apiserver(), object).await.map(drop)
        }
        Action::Delete(name, uid) => {
            let preconditions = Preconditions { uid: Some(uid), resource_version: None };
            let options = DeleteOptions { preconditions, ..DeleteOptions::default() };
            delete(api, &place(&name)?, &Writer::apiserver(), &options).await.map(drop)
        }
    };
    match done {
        // Somebody was faster; that is looked at next.
        Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
        done => done,
    }
}

async fn make(api: &Api, object: Value) -> Result<(), ApiError> {
    let name = object["metadata"]["name"].as_str().unwrap_or_default().to_owned();
    ensure(api, &target("apiregistration.k8s.io", "v1", "apiservices", "", &name)?, object).await.map(drop)
}

fn object(group: &str, version: &str, priority: Priority, syncs: &str) -> Value {
    let mut object = json!({
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": { "name": format!("{version}.{group}"), "labels": { LABEL: syncs } },
        "spec": {
            "version": version,
            "groupPriorityMinimum": priority.group, "versionPriority": priority.version,
        },
    });
    if !group.is_empty() {
        object["spec"]["group"] = json!(group);
    }
    object
}

#[cfg(test)]
mod tests {
    use super::*;
    use balsa_kinds::kinds;
    use balsa_kinds::priority::CUSTOM;

    /// The aggregator does not list its own group, and neither do we.
    #[test]
    fn every_served_version_has_an_entry() {
        let served = kinds::known().all().iter().filter(|kind| kind.group != "apiregistration.k8s.io");
        let mut served: Vec<(&str, &str)> =
            served.map(|kind| (kind.group.as_str(), kind.version.as_str())).collect();
        served.sort_unstable();
        served.dedup();
        let mut listed: Vec<(&str, &str)> =
            BUILTIN.iter().chain(OPTIONAL).map(|row| (row.0, row.1)).collect();
        listed.sort_unstable();
        assert_eq!(listed, served);
    }

    #[test]
    fn only_what_has_the_label_is_changed() {
        let version = |name: &str, label: &str, priority: Priority| {
            let mut value = object(&format!("{name}.example"), "v1", priority, label);
            value["metadata"]["uid"] = "7".into();
            let kind =
                kinds::lookup("apiregistration.k8s.io", "v1", "apiservices").expect("it is in the table");
            let bytes = value.to_string().into_bytes().into();
            let cached = ApiObject::decode(kind, bytes, 1).expect("an object");
            (format!("v1.{name}.example"), value, cached)
        };
        let other = Priority { group: 1, version: 1 };
        let wanted = ["new", "changed", "same", "own"].map(|name| version(name, ALWAYS, CUSTOM));
        let wanted = wanted.into_iter().map(|(name, value, _)| (name, value)).collect();
        let present = [
            version("changed", ALWAYS, other),
            version("same", ALWAYS, CUSTOM),
            version("own", "", other),
            version("gone", ALWAYS, CUSTOM),
            version("builtin", "onstart", CUSTOM),
        ];
        let actions = plan(&wanted, present.iter().map(|(_, _, cached)| cached));
        let name = |value: &Value| value["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        let mut said: Vec<String> = actions
            .iter()
            .map(|action| match action {
                Action::Create(object) => format!("create {}", name(object)),
                Action::Update(object) => {
                    format!("update {} {}", name(object), object["spec"]["versionPriority"])
                }
                Action::Delete(name, uid) => format!("delete {name} {uid}"),
            })
            .collect();
        said.sort_unstable();
        assert_eq!(
            said,
            ["create v1.new.example", "delete v1.gone.example 7", "update v1.changed.example 100"]
        );
    }
}
