//! Resolves `deploy/web` and kubectl's other spellings through the server's discovery.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail};
pub use balsa_base::json::{items, text};
use balsa_machinery::history::Subject;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube_core::Selector;
use serde_json::{Value, json};

use crate::cluster::{self, Cluster};

#[derive(clap::Args)]
pub struct ObjectArgs {
    /// The object, as in kubectl: deploy/web, or deployment web
    #[arg(value_name = "TYPE/NAME", required = true, num_args = 1..=2)]
    words: Vec<String>,
}

/// In the server's order of preference.
pub struct Resources(Vec<Resource>);

struct Resource {
    group: String,
    version: String,
    listed: Value,
}

impl ObjectArgs {
    /// A name without a type means a pod, as in `kubectl logs`.
    pub(crate) fn or_pod(mut self) -> Self {
        if matches!(&self.words[..], [name] if !name.contains('/')) {
            self.words.insert(0, "pods".to_owned());
        }
        self
    }

    pub fn resolve(&self, resources: &Resources, namespace: &str) -> Result<Subject> {
        match self.words.join("/").split('/').collect::<Vec<_>>()[..] {
            [kind, name] if !name.is_empty() => resources.subject(kind, namespace, name),
            _ => bail!("name one object, like deploy/web"),
        }
    }
}

impl Resources {
    pub async fn discover(cluster: &Cluster) -> Result<Self> {
        let (core, named) = futures::try_join!(cluster.get::<Value>("/api"), cluster.get::<Value>("/apis"))?;
        let mut all = Vec::new();
        for group in items(&core["items"]).chain(items(&named["items"])) {
            for version in items(&group["versions"]) {
                all.extend(items(&version["resources"]).map(|listed| Resource {
                    group: text(&group["metadata"]["name"]).to_owned(),
                    version: text(&version["version"]).to_owned(),
                    listed: listed.clone(),
                }));
            }
        }
        Ok(Self(all))
    }

    /// Names like `deployments.apps`, of the resources that can be listed.
    pub fn listable(&self) -> BTreeSet<String> {
        let listable = self.0.iter().filter(|one| items(&one.listed["verbs"]).any(|verb| verb == "list"));
        listable
            .map(|one| {
                format!("{}.{}", text(&one.listed["resource"]), one.group).trim_end_matches('.').to_owned()
            })
            .collect()
    }

    pub fn can_scale(&self, object: &Subject) -> bool {
        self.find(&cluster::qualified(object))
            .is_ok_and(|one| items(&one.listed["subresources"]).any(|sub| sub["subresource"] == "scale"))
    }

    /// Resolves an owner reference of an object in `namespace`.
    pub fn owner(&self, reference: &Value, namespace: &str) -> Result<Subject> {
        let group = text(&reference["apiVersion"]).split_once('/').unwrap_or_default().0;
        self.subject(&format!("{}.{group}", text(&reference["kind"])), namespace, text(&reference["name"]))
    }

    fn find(&self, written: &str) -> Result<&Resource> {
        let (word, group) = written.split_once('.').unwrap_or((written, ""));
        let is_word = |name: &Value| !word.is_empty() && text(name).eq_ignore_ascii_case(word);
        let candidates = self.0.iter().filter(|one| {
            group.is_empty() || group == one.group || group == format!("{}.{}", one.version, one.group)
        });
        let is_named = |listed: &Value| {
            [&listed["resource"], &listed["singularResource"], &listed["responseKind"]["kind"]]
                .into_iter()
                .any(is_word)
        };
        let by_name = candidates.clone().find(|one| is_named(&one.listed));
        by_name
            .or_else(|| candidates.clone().find(|one| items(&one.listed["shortNames"]).any(is_word)))
            .with_context(|| {
                format!("the server has no resource type {written:?}: see kubectl api-resources")
            })
    }

    pub fn subject(&self, written: &str, namespace: &str, name: &str) -> Result<Subject> {
        let Resource { group, listed, .. } = self.find(written)?;
        Ok(Subject {
            group: group.clone(),
            resource: text(&listed["resource"]).to_owned(),
            kind: text(&listed["responseKind"]["kind"]).to_owned(),
            namespace: if listed["scope"] == "Namespaced" { namespace.to_owned() } else { String::new() },
            name: name.to_owned(),
        })
    }

    pub fn path(&self, object: &Subject) -> Result<String> {
        let Resource { group, version, .. } = self.find(&cluster::qualified(object))?;
        let api_version = format!("{group}/{version}");
        Ok(cluster::path(
            api_version.trim_start_matches('/'),
            &object.namespace,
            &object.resource,
            &object.name,
        ))
    }
}

/// The label selector of a workload or a Service, as a query has it. An empty one counts as none.
pub fn selector(object: &Value) -> Option<String> {
    let written = &object["spec"]["selector"];
    let is_plain = written.as_object()?.values().all(Value::is_string);
    let parsed: LabelSelector =
        serde_json::from_value(if is_plain { json!({ "matchLabels": written }) } else { written.clone() })
            .ok()?;
    Some(Selector::try_from(parsed).ok()?.to_string()).filter(|selector| !selector.is_empty())
}

/// Says how many pods of a workload are ready, unless all are.
pub fn unready_pods(workload: &Value) -> Option<String> {
    let status = &workload["status"];
    let wanted = workload["spec"]["replicas"].as_u64().or(status["desiredNumberScheduled"].as_u64())?;
    let ready = status["readyReplicas"].as_u64().or(status["numberReady"].as_u64()).unwrap_or(0);
    (ready < wanted).then(|| format!("{ready} of {wanted} pods are ready"))
}
