//! Keeps a spare control plane from announcing the addresses of the original cluster's LoadBalancer Services.
//!
//! Nodes elect the holder of an address over ARP, so a spare on the same link could win it.

use std::time::Duration;

use anyhow::Result;
use k8s_openapi::api::core::v1::Node;

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::Admin;
use crate::cluster::settings::Settings;

const LABEL: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// Tells this label from one that the administrator has set.
const VALUE: &str = "balsa-spare";
/// A new node needs longer than this to get a ready pod, without which it announces nothing.
const PAUSE: Duration = Duration::from_millis(250);

pub async fn run(context: DutyContext) -> Result<()> {
    let Settings { layout, state, .. } = &*context.settings;
    if state.identity.role.is_control_plane() && state.cluster.has_cloud && state.cluster.epoch > 0 {
        let admin = Admin::open(&layout.data_dir)?;
        while label(&admin).await.is_err() {
            tokio::time::sleep(PAUSE).await;
        }
    }
    Ok(())
}

async fn label(Admin { api, state, .. }: &Admin) -> Result<()> {
    let mut node: Node = api.get("", &state.identity.name).await?;
    let labels = node.metadata.labels.get_or_insert_default();
    match (state.cluster.is_spare, labels.get(LABEL).map(String::as_str)) {
        (true, None) => labels.insert(LABEL.to_owned(), VALUE.to_owned()),
        (false, Some(VALUE)) => labels.remove(LABEL),
        _ => return Ok(()),
    };
    api.update(&node).await?;
    Ok(())
}
