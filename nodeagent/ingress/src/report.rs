//! Writes the statuses, events, Services and EndpointSlices of a plan.
//! It runs beside the planning, so that a slow API does not delay routes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balsa_client::{Client, Error, ObjectKey, ObjectRef, Patch, Resource, ResourceType};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, EventSource, ObjectReference, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{DeleteOptions, ObjectMeta, Preconditions, Time};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::sync::watch;

use crate::limits::{EVENT_RENEWAL, WRITE_RETRY};

#[derive(Default)]
pub struct Report {
    pub statuses: Vec<Status>,
    /// By a name that follows from the content, so that a restart or another machine does not repeat them.
    pub events: BTreeMap<String, Event>,
    pub services: Vec<Write<Service>>,
    pub slices: Vec<Write<EndpointSlice>>,
}

/// An update or a deletion fails if the object has changed since it was read.
pub enum Write<K> {
    Create(K),
    Update(K),
    Delete(Arc<K>),
}

impl<K: Resource> Write<K> {
    async fn send(&self, client: &Client) -> Option<Error> {
        match self {
            Self::Create(object) => failure(client.create(object).await),
            Self::Update(object) => failure(client.update(object).await),
            Self::Delete(object) => {
                let (key, ObjectMeta { uid, resource_version, .. }) =
                    (ObjectKey::of(&**object), object.metadata().clone());
                let options = DeleteOptions {
                    preconditions: Some(Preconditions { uid, resource_version }),
                    ..DeleteOptions::default()
                };
                failure(client.delete::<K>(&key.namespace, &key.name, &options).await)
            }
        }
    }
}

pub struct Status {
    pub of_type: ResourceType,
    pub key: ObjectKey,
    pub patch: Value,
}

/// The reason and message of a condition or an event.
#[derive(Clone)]
pub struct Fault {
    pub reason: &'static str,
    pub message: String,
}

pub fn type_of<K: Resource>() -> ResourceType {
    let [group, version, resource] = [K::GROUP, K::VERSION, K::URL_PATH_SEGMENT].map(str::to_owned);
    ResourceType { group, version, resource, ..ResourceType::default() }
}

impl Report {
    /// Sets the fields of `new`, unless `old` has them already. The write fails if the object has changed meanwhile.
    pub fn status<K: Resource>(&mut self, object: &K, old: &Value, new: Value) {
        if !contains(old, &new) {
            let patch = json!({ "metadata": { "resourceVersion": object.metadata().resource_version }, "status": new });
            self.statuses.push(Status { of_type: type_of::<K>(), key: ObjectKey::of(object), patch });
        }
    }

    pub fn warn<K: Resource>(&mut self, object: &K, fault: Fault) {
        let ObjectMeta { namespace, name, uid, generation, .. } = object.metadata().clone();
        let id = format!(
            "ingress.{:.24x}",
            Sha256::digest(json!([name, uid, generation, fault.message]).to_string())
        );
        let (api_version, kind) = (Some(K::API_VERSION.to_owned()), Some(K::KIND.to_owned()));
        let event = Event {
            metadata: ObjectMeta {
                name: Some(id.clone()),
                namespace: namespace.clone(),
                ..ObjectMeta::default()
            },
            involved_object: ObjectReference {
                api_version,
                kind,
                namespace,
                name,
                uid,
                ..ObjectReference::default()
            },
            type_: Some("Warning".to_owned()),
            reason: Some(fault.reason.to_owned()),
            message: Some(fault.message),
            source: Some(EventSource { component: Some("balsa-ingress".to_owned()), host: None }),
            count: Some(1),
            ..Event::default()
        };
        self.events.insert(id, event);
    }
}

/// An absent list counts as an empty one.
fn contains(old: &Value, new: &Value) -> bool {
    match new {
        Value::Object(fields) => fields.iter().all(|(name, value)| contains(&old[name], value)),
        Value::Array(items) if old.is_null() => items.is_empty(),
        _ => old == new,
    }
}

/// Writes the newest report, again and again while a part of it fails.
pub async fn write(client: &Client, mut reports: watch::Receiver<Arc<Report>>) {
    let mut told = BTreeSet::new();
    let mut renewal = tokio::time::interval(EVENT_RENEWAL);
    loop {
        tokio::select! {
            changed = reports.changed() => if changed.is_err() { return },
            _ = renewal.tick() => told.clear(),
        }
        let report = reports.borrow_and_update().clone();
        let mut errors = Vec::new();
        for service in &report.services {
            errors.extend(service.send(client).await);
        }
        for slice in &report.slices {
            errors.extend(slice.send(client).await);
        }
        for Status { of_type, key, patch } in &report.statuses {
            let object = ObjectRef::new(&key.namespace, &key.name).subresource("status");
            errors
                .extend(failure(client.patch_untyped(of_type, &object, &Patch::Merge(patch.clone())).await));
        }
        told.retain(|name| report.events.contains_key(name));
        for (name, event) in &report.events {
            if told.insert(name.clone())
                && let Some(error) = tell(client, event).await
            {
                told.remove(name);
                errors.push(error);
            }
        }
        if let Some(error) = errors.first() {
            tracing::warn!(%error, count = errors.len(), "cannot write statuses, events or Services of Ingresses and Gateways");
            tokio::time::sleep(WRITE_RETRY).await;
            reports.mark_changed();
        }
    }
}

async fn tell(client: &Client, event: &Event) -> Option<Error> {
    let now = Some(Time(Timestamp::now()));
    failure(
        client.create(&Event { first_timestamp: now.clone(), last_timestamp: now, ..event.clone() }).await,
    )
}

/// An object that changed or went is no failure: its watch event leads to a new report.
fn failure<T>(outcome: Result<T, Error>) -> Option<Error> {
    outcome.err().filter(|error| {
        !(error.is_conflict()
            || error.is_not_found()
            || error.is_already_exists()
            || error.is_namespace_terminating())
    })
}
