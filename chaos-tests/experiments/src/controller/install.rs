//! Creates the definitions of the chaos API, and the roles that `view`, `edit` and `admin` include.

use anyhow::{Context, Result};
use balsa_client::{Client, ObjectRef, Patch, Resource};
use balsa_machinery::chaos::GROUP;
use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use serde_json::{Value, json};

use crate::api::schema;

pub async fn install(client: &Client) -> Result<()> {
    let role = |name: &str, resources: &[&str], verbs: &[&str]| {
        json!({
            "metadata": { "name": format!("balsa:chaos-{name}"), "labels": { format!("rbac.authorization.k8s.io/aggregate-to-{name}"): "true" } },
            "rules": [{ "apiGroups": [GROUP], "resources": resources, "verbs": verbs }],
        })
    };
    apply::<ClusterRole>(
        client,
        role("view", &["experiments", "schedules", "strikes"], &["get", "list", "watch"]),
    )
    .await?;
    apply::<ClusterRole>(
        client,
        role(
            "edit",
            &["experiments", "schedules"],
            &["create", "update", "patch", "delete", "deletecollection"],
        ),
    )
    .await?;
    for definition in schema::definitions() {
        apply::<CustomResourceDefinition>(client, definition).await?;
    }
    Ok(())
}

async fn apply<K: Resource>(client: &Client, mut intent: Value) -> Result<()> {
    (intent["apiVersion"], intent["kind"]) = (K::API_VERSION.into(), K::KIND.into());
    let target = ObjectRef::new("", intent["metadata"]["name"].as_str().unwrap_or_default());
    client
        .patch::<K>(&target, &Patch::Apply { intent, force: true })
        .await
        .map(drop)
        .with_context(|| format!("apply {}", target.name))
}
