//! The client side of the machine service, and the messages that running machines send to it.

use std::collections::BTreeMap;

use balsa_client::{self as client, Client, ClientConfig};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::leaves::{APISERVER_NAME, MACHINE};
use super::{Place, Report, View};
use crate::host::layout::Layout;

/// The reason in the Status that a removed machine gets.
pub const REMOVED: &str = "MachineRemoved";
/// The reason in the Status of a call that is useless to repeat.
pub const REFUSED: &str = "MachineRefused";
pub const PUBLIC_NAMESPACE: &str = "kube-public";
pub const CLUSTER_INFO: &str = "cluster-info";
/// A token in this group gets a client certificate for any node's name, as with kubeadm.
pub const KUBELET_GROUP: &str = "system:bootstrappers:kubeadm:default-node-token";

#[derive(Serialize, Deserialize)]
pub struct SyncRequest {
    pub epoch: u64,
    /// `None` keeps the stored report.
    pub report: Option<Report>,
    /// The digest of the last response. `None` is answered at once.
    pub known: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct SyncResponse {
    pub view: View,
    /// The server computes it, because an older machine drops the fields that it does not know.
    pub digest: String,
}

#[derive(Serialize, Deserialize)]
pub struct RenewRequest {
    pub place: Place,
    /// PKCS#10 requests by the stem of their leaf.
    pub requests: BTreeMap<String, String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Lineage {
    pub id: String,
    pub epoch: u64,
}

/// Returns a client with the machine's own certificate.
pub fn client(layout: &Layout) -> anyhow::Result<Client> {
    Ok(Client::new(ClientConfig::from_kubeconfig(&layout.component_kubeconfig(MACHINE), "balsa-machine")?)?)
}

/// Returns a client of the API server at `url` alone, with the certificate of `component`.
pub fn client_of(layout: &Layout, component: &str, url: &str) -> anyhow::Result<Client> {
    let mut config = ClientConfig::from_kubeconfig(&layout.component_kubeconfig(component), "balsa-machine")?
        .pinned_to(url);
    // A record can be edited, and must not make a worker's port the source or the receiver of keys.
    config.tls_server_name = Some(APISERVER_NAME.to_owned());
    Ok(Client::new(config)?)
}

pub async fn call<T: DeserializeOwned>(
    client: &Client,
    route: &str,
    request: &impl Serialize,
) -> Result<T, client::Error> {
    client.post_path(&["balsa", "v1", route], request).await
}

/// Whether repeating the call cannot help.
pub fn is_final(error: &client::Error) -> bool {
    error.is_unauthorized() || [REFUSED, REMOVED].contains(&error.reason())
}
