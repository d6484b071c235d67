//! The namespace of a trial. It has the same name each time, since operators write that name into their objects.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_history::cluster::{Cluster, path, unless};
use balsa_history::resources::{Resources, items, text};
use balsa_machinery::chaos::{ALLOW_LABEL, GROUP};
use balsa_machinery::history::{self, Change, Subject};
use http::Method;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::end_state::EndState;
use super::{files, until};
use crate::limits::TICK;

/// They follow from time or from other objects.
const UNCOMPARED: [&str; 4] = ["events", "leases", "endpoints", "endpointslices"];

pub struct Scratch {
    pub cluster: Cluster,
    pub name: String,
    resources: Resources,
    /// The metadata of the namespace, while it exists.
    created: Option<Value>,
}

pub struct Manifest {
    collection: String,
    path: String,
    object: Value,
}

impl Scratch {
    pub async fn new(cluster: Cluster, name: Option<&str>) -> Result<Self> {
        let name =
            name.map_or_else(|| format!("chaos-operator-{:04x}", rand::random::<u16>()), str::to_owned);
        Ok(Self { resources: Resources::discover(&cluster).await?, cluster, name, created: None })
    }

    /// Moves the file's objects into this namespace.
    pub fn load(&self, file: &Path) -> Result<Vec<Manifest>> {
        let manifest = |mut object: Value| {
            let (version, name) = (text(&object["apiVersion"]), text(&object["metadata"]["name"]));
            ensure!(
                !version.is_empty() && !name.is_empty(),
                "each object needs apiVersion, kind and metadata.name"
            );
            let Subject { kind, resource, namespace, .. } = self.resources.owner(&object, &self.name)?;
            ensure!(
                !namespace.is_empty(),
                "the {kind} {name} has no namespace, so a trial cannot undo it: create it beforehand"
            );
            let [collection, path] = ["", name].map(|name| path(version, &namespace, &resource, name));
            object["metadata"]["namespace"] = namespace.into();
            Ok(Manifest { collection, path, object })
        };
        let objects = files::documents(file)?.into_iter().flat_map(|one| {
            if one["kind"] == "List" { items(&one["items"]).cloned().collect() } else { vec![one] }
        });
        let manifests =
            objects.map(manifest).collect::<Result<Vec<_>>>().with_context(|| file.display().to_string())?;
        ensure!(!manifests.is_empty(), "{} has no objects", file.display());
        Ok(manifests)
    }

    pub async fn create(&mut self) -> Result<()> {
        let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": self.name, "labels": { ALLOW_LABEL: "true" } } });
        let created: Option<Value> =
            unless(&[409], self.cluster.send(Method::POST, "/api/v1/namespaces", Some(&namespace)).await)?;
        self.created = Some(
            created.with_context(|| {
                format!("the namespace {} exists, and each trial would delete it: name a new one", self.name)
            })?["metadata"]
                .take(),
        );
        until("the namespace has its service account", async || {
            self.exists(&path("v1", &self.name, "serviceaccounts", "default")).await
        })
        .await
    }

    pub async fn apply(&self, manifests: &[Manifest]) -> Result<()> {
        for Manifest { collection, path, object } in manifests {
            let (method, path) =
                if self.exists(path).await? { (Method::PATCH, path) } else { (Method::POST, collection) };
            self.cluster
                .send::<Value>(method, &format!("{path}?fieldValidation=Strict"), Some(object))
                .await?;
        }
        Ok(())
    }

    /// The objects of the change go first, since their finalizers may need those of the setup.
    pub async fn delete(&mut self, change: &[Vec<Manifest>]) -> Result<()> {
        let Some(metadata) = self.created.clone() else { return Ok(()) };
        let (own, options) = (
            path("v1", "", "namespaces", &self.name),
            json!({ "preconditions": { "uid": metadata["uid"] } }),
        );
        let deletions = async {
            let paths = || change.iter().flatten().map(|manifest| &manifest.path);
            for path in paths().rev() {
                unless(&[404], self.cluster.send::<Value>(Method::DELETE, path, None).await)?;
            }
            for path in paths() {
                until(&format!("the finalizers of {path} are done"), async || Ok(!self.exists(path).await?))
                    .await?;
            }
            unless(&[404], self.cluster.send::<Value>(Method::DELETE, &own, Some(&options)).await)?;
            until("it is gone", async || Ok(!self.exists(&own).await?)).await
        };
        let deleted = deletions.await.with_context(|| format!("delete the namespace {}", self.name));
        self.created = None;
        deleted
    }

    /// The newest changes after a revision, newest first.
    pub async fn changes(&self, after: u64, limit: usize) -> Result<Vec<Change>> {
        let keep = |change: &Change| change.revision > after && is_compared(&change.object);
        Ok(self.cluster.changes(&self.name, &vec![("since", after.to_string())], limit, keep).await?.items)
    }

    pub async fn revision(&self) -> Result<u64> {
        let first =
            self.created.as_ref().map_or("", |metadata| text(&metadata["resourceVersion"])).parse()?;
        Ok(self.changes(first, 1).await?.first().map_or(first, |change| change.revision))
    }

    /// Returns false if objects still change at the deadline.
    pub async fn falls_quiet(&self, length: Duration, deadline: Instant) -> Result<bool> {
        let (mut known, mut since) = (self.revision().await?, Instant::now());
        while since.elapsed() < length {
            sleep(TICK).await;
            let revision = self.revision().await?;
            if revision != known {
                (known, since) = (revision, Instant::now());
                if since > deadline {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// It fails if a resource that has changed may not be listed.
    pub async fn state(&self, changes: &[Change]) -> Result<EndState> {
        let mut objects = Vec::new();
        for resource in self.resources.listable() {
            let all = self.resources.subject(&resource, &self.name, "")?;
            if !all.namespace.is_empty() && is_compared(&all) {
                let passed: &[u16] = if changes.iter().any(|change| change.object.resource == all.resource) {
                    &[]
                } else {
                    &[403]
                };
                let list: Value =
                    unless(passed, self.cluster.get(&self.resources.path(&all)?).await)?.unwrap_or_default();
                objects.extend(items(&list["items"]).map(|object| (resource.clone(), object.clone())));
            }
        }
        Ok(EndState::of(objects))
    }

    async fn exists(&self, path: &str) -> Result<bool> {
        Ok(unless(&[404], self.cluster.get::<Value>(path).await)?.is_some())
    }
}

fn is_compared(Subject { group, resource, .. }: &Subject) -> bool {
    let is_derived =
        (group.is_empty() || group.ends_with(".k8s.io")) && UNCOMPARED.contains(&resource.as_str());
    !is_derived && ![GROUP, history::GROUP].contains(&group.as_str()) && !group.ends_with("metrics.k8s.io")
}
