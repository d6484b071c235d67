//! The record of one ADD, which the CNI library of containerd and CRI-O keeps until the DEL (`cniCacheV1`).

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize;
use serde_json::Value;

use crate::pod_network::file;

/// All runtimes of a machine share it.
pub const CACHE_DIR: &str = "/var/lib/cni/results";

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Attachment {
    #[serde(skip)]
    pub path: PathBuf,
    /// The id of the sandbox.
    pub container_id: String,
    pub if_name: String,
    pub cni_args: Vec<(String, String)>,
    pub capability_args: Value,
    pub result: Value,
    network_name: String,
    config: String,
    netns: Option<String>,
}

impl Attachment {
    /// A record that cannot be read is an error, because its sandbox may be alive.
    pub async fn list(cache: &Path, network: &str) -> io::Result<Vec<Self>> {
        let mut found = Vec::new();
        for (_, path) in file::list(cache).await?.into_iter().filter(|(name, _)| name.starts_with(network)) {
            let bytes = match tokio::fs::read(&path).await {
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) => {
                    continue;
                }
                read => read?,
            };
            if let Ok(attachment) = serde_json::from_slice::<Self>(&bytes)
                && attachment.network_name == network
            {
                found.push(Self { path, ..attachment });
            }
        }
        Ok(found)
    }

    /// The configuration as it was at the ADD.
    pub fn configuration(&self) -> Option<Vec<u8>> {
        BASE64_STANDARD.decode(&self.config).ok()
    }

    /// Older libraries have the path only in the result.
    pub fn namespace(&self) -> Option<&str> {
        self.netns.as_deref().or_else(|| self.interfaces().find_map(|one| one["sandbox"].as_str()))
    }

    /// True only if its network namespace is known and does not exist.
    pub async fn is_gone(&self) -> bool {
        let Some(namespace) = self.namespace() else { return false };
        matches!(tokio::fs::try_exists(namespace).await, Ok(false))
    }

    pub fn host_interfaces(&self) -> Vec<&str> {
        self.interfaces()
            .filter(|one| one["sandbox"].is_null())
            .filter_map(|one| one["name"].as_str())
            .collect()
    }

    fn interfaces(&self) -> impl Iterator<Item = &Value> {
        self.result["interfaces"].as_array().into_iter().flatten()
    }
}
