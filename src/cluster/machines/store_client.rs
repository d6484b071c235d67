//! A machine's access to the store. It reads the certificates for each channel, so renewals reach it.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::storage::EtcdTls;
use balsa_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use balsa_wire::etcd::etcdserverpb::{Member, MemberListRequest, MemberListResponse, MemberRemoveRequest};
use tonic::transport::Channel;

use super::State;
use super::state::EtcdFiles;
use crate::host::layout::Layout;
use crate::host::presence;

/// A member that is silent for this long counts as down.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Each endpoint gets this head start over the next one.
const STAGGER: Duration = Duration::from_millis(200);

#[derive(Clone)]
pub struct StoreClient {
    pub endpoints: Vec<String>,
    pub files: EtcdFiles,
}

impl StoreClient {
    /// Works for every role but the worker.
    pub fn new(layout: &Layout, state: &State) -> Self {
        let stem = if state.identity.role.is_control_plane() { "apiserver-etcd-client" } else { "etcd/peer" };
        let own = EtcdFiles {
            ca: Some(layout.pki_file("etcd/ca.crt")),
            certificate: Some(layout.pki_file(&format!("{stem}.crt"))),
            key: Some(layout.pki_file(&format!("{stem}.key"))),
        };
        let files = if state.cluster.has_foreign_store() { state.etcd_files.clone() } else { own };
        Self { endpoints: state.store_endpoints(), files }
    }

    pub fn tls(&self) -> Result<EtcdTls> {
        let read = |path: &Option<PathBuf>| path.as_deref().map(presence::read).transpose();
        let identity_pem = read(&self.files.certificate)?.zip(read(&self.files.key)?);
        Ok(EtcdTls { ca_pem: read(&self.files.ca)?, identity_pem })
    }

    /// Connects to one member at the first call. Calls have no deadline, but fail when the member falls silent.
    pub fn channel(&self, url: &str) -> Result<Channel> {
        let tls = if url.starts_with("https://") {
            self.tls()?
        } else {
            EtcdTls { ca_pem: None, identity_pem: None }
        };
        let target = tls.target(url)?.tune(|endpoint| {
            endpoint
                .connect_timeout(ANSWER_TIMEOUT)
                .http2_keep_alive_interval(2 * ANSWER_TIMEOUT)
                .keep_alive_timeout(ANSWER_TIMEOUT)
        });
        Ok(target.connect_lazy())
    }

    /// Finds a member that is in touch with a majority, and returns its list of members too.
    pub async fn connect(&self) -> Result<(Channel, MemberListResponse)> {
        ensure!(!self.endpoints.is_empty(), "this machine knows no member of the store");
        let tries = self.endpoints.iter().zip(0..).map(|(url, turn)| {
            Box::pin(async move {
                tokio::time::sleep(STAGGER * turn).await;
                let channel = self.channel(url)?;
                let list = members(&channel).await?;
                anyhow::Ok((channel, list))
            })
        });
        let found = futures::future::select_ok(tries.collect::<Vec<_>>()).await.map(|(found, _)| found);
        found.with_context(|| format!("no majority of the store answers at {}", self.endpoints.join(", ")))
    }

    /// Succeeds if the member is already gone.
    pub async fn remove_member(&self, id: u64) -> Result<()> {
        let (channel, list) = self.connect().await?;
        if list.members.iter().any(|member| member.id == id) {
            ClusterClient::new(channel).member_remove(MemberRemoveRequest { id }).await.map_err(plain)?;
        }
        Ok(())
    }
}

/// Needs a majority.
pub async fn members(channel: &Channel) -> Result<MemberListResponse> {
    let mut client = ClusterClient::new(channel.clone());
    let call = client.member_list(MemberListRequest { linearizable: true });
    Ok(tokio::time::timeout(ANSWER_TIMEOUT, call).await?.map_err(plain)?.into_inner())
}

/// The client URLs of the voters. A witness has none.
pub fn serving_urls(members: &[Member]) -> Vec<String> {
    let voters = members.iter().filter(|member| !member.is_learner);
    let mut urls: Vec<String> = voters.filter_map(|member| member.client_ur_ls.first().cloned()).collect();
    urls.sort();
    urls
}

/// Keeps only the message of a failed call.
pub fn plain(status: tonic::Status) -> anyhow::Error {
    anyhow::anyhow!("{}", status.message())
}
