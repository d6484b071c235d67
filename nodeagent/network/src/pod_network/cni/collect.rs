//! Frees what sandboxes have left behind when their DEL never ran.
//!
//! A sandbox counts as gone only if the runtime does not list it and no network namespace of it is left: another
//! runtime of this machine may use the same network. The caller must keep ADDs out from before it lists sandboxes.

use std::collections::BTreeSet;
use std::io;

use tracing::info;

use super::attachment::Attachment;
use super::chain::Chain;
use super::conflist::NETWORK_NAME;
use super::folders::Folders;
use super::lease::Lease;
use crate::pod_network::file;

/// The name that runtimes give a pod's interface.
const INTERFACE: &str = "eth0";

/// Frees leases of our own network, which works with plugins of any version.
pub async fn leases(folders: &Folders, sandboxes: &BTreeSet<String>) -> io::Result<()> {
    let mut result = Ok(());
    for lease in Lease::list(&folders.state_dir).await {
        if !sandboxes.contains(&lease.sandbox_id) {
            result = result.and(release(&lease, folders).await);
        }
    }
    result
}

pub async fn by_plugins(chain: &Chain, folders: &Folders, sandboxes: &BTreeSet<String>) -> io::Result<()> {
    let attachments = Attachment::list(&folders.cache_dir, &chain.name).await?;
    let mut valid: BTreeSet<_> = sandboxes.iter().map(|id| (id.as_str(), INTERFACE)).collect();
    for attachment in &attachments {
        if !attachment.is_gone().await {
            valid.insert((&attachment.container_id, &attachment.if_name));
        }
    }
    chain.collect(&Vec::from_iter(valid)).await
}

async fn release(lease: &Lease, folders: &Folders) -> io::Result<()> {
    let attachments = Attachment::list(&folders.cache_dir, NETWORK_NAME).await?;
    if let Some(attachment) = attachments.iter().find(|one| one.container_id == lease.sandbox_id) {
        if !attachment.is_gone().await {
            return Ok(());
        }
        // The rules of its host ports would lead to the next pod that gets the address.
        if let Some(chain) = Chain::of(attachment, folders) {
            chain.delete(attachment).await?;
        }
        file::remove(&attachment.path).await.map_err(io::Error::other)?;
    }
    file::remove(&lease.path).await.map_err(io::Error::other)?;
    info!(lease = %lease.path.display(), "freed a pod address that no sandbox has");
    Ok(())
}
