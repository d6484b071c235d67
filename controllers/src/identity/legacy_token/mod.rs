//! legacy-serviceaccount-token-cleaner: invalidates generated token Secrets after one period without use, and deletes them
//! after a second one (KEP-2799).
//!
//! A Secret counts as generated if its account lists it. A Secret that a pod names stays. The API server records the day of the
//! last use in a label, and the day on which it began to record in a ConfigMap; without that ConfigMap nothing is cleaned.

mod references;

use balsa_client::ObjectKey;
use balsa_controller_runtime::names::{
    LEGACY_TOKEN_CONFIG_MAP as TRACKING, SERVICE_ACCOUNT_TOKEN_TYPE as SECRET_TYPE,
};
use balsa_controller_runtime::object::{
    annotation, created_at, is_deleting, label, name_of, namespace_of, time_until, uid_of,
};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use k8s_openapi::api::core::v1::Secret;
use serde_json::json;

pub use self::references::secret_names;
use crate::limits::MOUNTED_TOKEN_RECHECK;

pub const CONTROLLER: Controller = Controller {
    name: "legacy-serviceaccount-token-cleaner-controller",
    workers: 1,
    keys: &keys,
    plan: &plan,
};

const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
const INVALID_SINCE: &str = "kubernetes.io/legacy-token-invalid-since";
const DAY_FORMAT: &str = "%Y-%m-%d";

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Secret(delta) => vec![delta.key()],
        Change::ServiceAccount(delta) => {
            let account = delta.latest();
            let names = account.secrets.iter().flatten().filter_map(|secret| secret.name.as_ref());
            names.map(|name| ObjectKey::new(namespace_of(&account.metadata), name)).collect()
        }
        Change::ConfigMap(delta) if delta.key() == ObjectKey::new("kube-system", TRACKING) => {
            world.secrets.keys()
        }
        _ => Vec::new(),
    }
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(secret) = world.secrets.find(key).filter(|secret| !is_deleting(&secret.metadata)) else {
        return Vec::new();
    };
    let Some(unused_since) = unused_since(world, &secret).filter(|_| is_generated(world, &secret)) else {
        return Vec::new();
    };
    let invalid_since = label(&secret.metadata, INVALID_SINCE).and_then(end_of_day);
    let since = invalid_since.map_or(unused_since, |invalid_since| invalid_since.max(unused_since));
    let Ok(due) = since.checked_add(world.settings.legacy_token_clean_up_period) else { return Vec::new() };
    if let Some(after) = time_until(due, now) {
        return vec![Action::LookAgain { after }];
    }
    if world
        .pods
        .keys_in(&key.namespace)
        .iter()
        .filter_map(|pod| world.pods.find(pod))
        .any(|pod| secret_names(&pod).contains(&&key.name))
    {
        return vec![Action::LookAgain { after: MOUNTED_TOKEN_RECHECK }];
    }
    if invalid_since.is_some() {
        return vec![Action::delete_exactly(&*secret)];
    }
    let today = now.strftime(DAY_FORMAT).to_string();
    vec![Action::patch(&*secret, json!({ "metadata": { "labels": { INVALID_SINCE: today } } }))]
}

fn is_generated(world: &World, secret: &Secret) -> bool {
    let meta = &secret.metadata;
    let name = annotation(meta, "kubernetes.io/service-account.name").unwrap_or_default();
    let uid = annotation(meta, "kubernetes.io/service-account.uid").unwrap_or_default();
    let Some(account) = world.service_accounts.get(namespace_of(meta), name) else { return false };
    secret.type_.as_deref() == Some(SECRET_TYPE)
        && (uid.is_empty() || uid == uid_of(&account.metadata))
        && account.secrets.iter().flatten().any(|listed| listed.name.as_deref() == Some(name_of(meta)))
}

/// The token was provably not used after this time. `None` if the records prove nothing.
fn unused_since(world: &World, secret: &Secret) -> Option<Timestamp> {
    let tracking = world.config_maps.get("kube-system", TRACKING)?;
    let tracked = end_of_day(tracking.data.as_ref()?.get("since")?)?.max(created_at(&secret.metadata));
    match label(&secret.metadata, LAST_USED) {
        Some(day) => Some(end_of_day(day)?.max(tracked)),
        None => Some(tracked),
    }
}

fn end_of_day(day: &str) -> Option<Timestamp> {
    Offset::UTC.to_timestamp(day.parse::<Date>().ok()?.tomorrow().ok()?.into()).ok()
}
