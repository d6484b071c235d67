//! Deletes everything in a terminating namespace, pods before all else (KEP-5080), and counts what remains.
//!
//! Custom resources and aggregated APIs are included. An aggregated server that does not answer may still hold objects, so the
//! namespace stays until it answers or its APIService is deleted.

use std::fmt;

use async_trait::async_trait;
use balsa_client::{DeleteOptions, Error, PartialObject, ResourceType};
use balsa_controller_runtime::object::is_deleting;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::{NamespaceContent, World};
use futures::stream::{self, StreamExt};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Preconditions;

use crate::limits::NAMESPACE_DELETES_IN_FLIGHT;

pub struct EmptyNamespace {
    pub name: String,
    pub uid: String,
}

#[async_trait]
impl Question for EmptyNamespace {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, at: Timestamp) -> Answer {
        let mut content = NamespaceContent { at, ..NamespaceContent::default() };
        match outside.discovery().await {
            Ok(discovery) => {
                let stale =
                    discovery.stale.iter().map(|api| format!("{api}: stale GroupVersion discovery: {api}"));
                content.discovery_failures = stale.collect();
                let types = discovery.types.iter().filter(|ty| is_content(ty));
                let (pods, others): (Vec<_>, Vec<_>) =
                    types.partition(|ty| ty.group.is_empty() && ty.resource == "pods");
                empty_types(outside, &self.name, &pods, &mut content).await;
                if content.remaining.is_empty() && content.delete_failures.is_empty() {
                    empty_types(outside, &self.name, &others, &mut content).await;
                }
            }
            // The actor answers this error with a new token.
            Err(error) if error.is_unauthorized() => return Err(error),
            Err(error) => content.discovery_failures.push(error.to_string()),
        }
        world.findings.set_namespace(&self.uid, content);
        Ok(vec![Action::PlanAgain])
    }
}

impl fmt::Display for EmptyNamespace {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "empty namespace {}", self.name)
    }
}

async fn empty_types(
    outside: &dyn Outside,
    namespace: &str,
    types: &[&ResourceType],
    content: &mut NamespaceContent,
) {
    let requests: Vec<_> =
        types.iter().map(|ty| async move { (*ty, empty_type(outside, namespace, ty).await) }).collect();
    let results: Vec<_> = stream::iter(requests).buffered(NAMESPACE_DELETES_IN_FLIGHT).collect().await;
    for (ty, result) in results {
        match result {
            Ok(remaining) => count(content, ty, &remaining),
            Err(error) if error.is_not_found() => {}
            Err(error) => content.delete_failures.push(error.to_string()),
        }
    }
}

/// Deletes the objects of one type; returns those that are still there.
async fn empty_type(
    outside: &dyn Outside,
    namespace: &str,
    ty: &ResourceType,
) -> Result<Vec<PartialObject>, Error> {
    let found = outside.objects(ty, namespace).await?;
    if found.is_empty() {
        return Ok(found);
    }
    let living: Vec<_> = found.iter().filter(|object| !is_deleting(&object.metadata)).collect();
    let requests: Vec<_> = living.into_iter().map(|object| delete(outside, ty, object)).collect();
    let results: Vec<_> = stream::iter(requests).buffered(NAMESPACE_DELETES_IN_FLIGHT).collect().await;
    for result in results {
        match result {
            Err(error) if !error.is_not_found() && !error.is_conflict() => return Err(error),
            _ => {}
        }
    }
    outside.objects(ty, namespace).await
}

async fn delete(outside: &dyn Outside, ty: &ResourceType, object: &PartialObject) -> Result<(), Error> {
    let meta = &object.metadata;
    let options = DeleteOptions {
        propagation_policy: Some("Background".to_owned()),
        preconditions: Some(Preconditions { uid: meta.uid.clone(), resource_version: None }),
        ..DeleteOptions::default()
    };
    outside.remove(ty, object, &options).await
}

fn count(content: &mut NamespaceContent, ty: &ResourceType, remaining: &[PartialObject]) {
    if remaining.is_empty() {
        return;
    }
    content.remaining.insert(format!("{}.{}", ty.resource, ty.group), remaining.len());
    for object in remaining {
        for finalizer in object.metadata.finalizers.iter().flatten() {
            *content.finalizers.entry(finalizer.clone()).or_default() += 1;
        }
        let grace_seconds = object.metadata.deletion_grace_period_seconds.unwrap_or(0);
        content.longest_grace_seconds = content.longest_grace_seconds.max(grace_seconds);
    }
}

/// Namespaced, and can be listed and deleted. The group `events.k8s.io` only shows the core group's Events again.
fn is_content(ty: &ResourceType) -> bool {
    ty.group != "events.k8s.io" && ty.namespaced && ty.supports("list") && ty.supports("delete")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_deleted_through_one_group() {
        let events = |group: &str| ResourceType {
            group: group.into(),
            resource: "events".into(),
            namespaced: true,
            verbs: vec!["list".into(), "delete".into()],
            ..ResourceType::default()
        };
        assert_eq!(
            ["", "events.k8s.io", "example.com"].map(|group| is_content(&events(group))),
            [true, false, true]
        );
    }
}
