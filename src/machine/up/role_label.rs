//! Labels the Node of a control plane, as kubeadm does. NodeRestriction forbids the node agent to do it.

use std::time::Duration;

use anyhow::Result;
use balsa_base::backoff::Backoff;
use balsa_client::{ObjectRef, Patch};
use k8s_openapi::api::core::v1::Node;
use serde_json::json;

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::leaves::ADMIN;
use crate::cluster::settings::Settings;
use crate::cluster::status::survey::client_at;

const LABEL: &str = "node-role.kubernetes.io/control-plane";
/// With `--only`, the Node may appear late or never.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(200), longest: Duration::from_secs(30) };

pub async fn duty(mut context: DutyContext) -> Result<()> {
    if !context.settings.state.identity.role.is_control_plane()
        || context.is_up.wait_for(|is_up| *is_up).await.is_err()
    {
        return Ok(());
    }
    let mut pause = BACKOFF.first;
    while let Err(error) = label(&context.settings).await {
        tracing::debug!("the Node has no role label yet: {error:#}");
        tokio::time::sleep(pause).await;
        pause = BACKOFF.after(pause);
    }
    Ok(())
}

/// Keeps a value that the operator has chosen.
async fn label(Settings { layout, state, .. }: &Settings) -> Result<()> {
    let api = client_at(layout, ADMIN, &state.place.on_loopback().apiserver_url())?;
    let name = state.identity.name.as_str();
    if !api.get::<Node>("", name).await?.metadata.labels.unwrap_or_default().contains_key(LABEL) {
        let patch = Patch::Merge(json!({ "metadata": { "labels": { LABEL: "" } } }));
        api.patch::<Node>(&ObjectRef::new("", name), &patch).await?;
    }
    Ok(())
}
