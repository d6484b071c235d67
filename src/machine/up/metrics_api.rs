//! The ClusterRole that lets the roles `view`, `edit` and `admin` read the Metrics API.

use anyhow::{Context, Result};
use balsa_client::Client;
use balsa_client::shared_codecs::from_value;
use k8s_openapi::api::rbac::v1::ClusterRole;
use serde_json::json;

/// The name differs from those of metrics-server's manifest and chart, which create and delete their own role.
pub async fn ensure(api: &Client) -> Result<()> {
    let role = json!({
        "metadata": {
            "name": "balsa:metrics-reader",
            // `edit` and `admin` include `view`.
            "labels": { "rbac.authorization.k8s.io/aggregate-to-view": "true" },
        },
        "rules": [{ "apiGroups": ["metrics.k8s.io"], "resources": ["nodes", "pods"], "verbs": ["get", "list", "watch"] }],
    });
    match api.create(&from_value::<ClusterRole>(role)?).await {
        Err(error) if !error.is_already_exists() => Err(error).context("create the ClusterRole"),
        Ok(_) | Err(_) => Ok(()),
    }
}
