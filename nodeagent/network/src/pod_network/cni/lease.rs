//! The addresses that the host-local plugin has given out for our network: one file each, named like the address.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use super::conflist::NETWORK_NAME;
use crate::pod_network::file;

pub struct Lease {
    pub path: PathBuf,
    /// A power cut can leave it empty.
    pub sandbox_id: String,
}

impl Lease {
    /// Leaves out what cannot be read, so that it is not freed.
    pub async fn list(state_directory: &Path) -> Vec<Self> {
        let mut leases = Vec::new();
        for (name, path) in file::list(&state_directory.join(NETWORK_NAME)).await.unwrap_or_default() {
            if name.parse::<IpAddr>().is_ok()
                && let Ok(text) = tokio::fs::read_to_string(&path).await
            {
                leases.push(Self { path, sandbox_id: text.lines().next().unwrap_or_default().to_owned() });
            }
        }
        leases
    }
}
