//! Asks the other members to replace this one.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use tonic::Code;

use super::RepairError;
use crate::backend::space::FileSystem;
use crate::config::{Config, Url};
use crate::consensus::peers::{Dialer, Lane, PeerChannel, Peers};
use crate::host::watch;
use crate::limits::REPAIR_TIMEOUT;
use crate::metrics::PeerMetrics;
use crate::protocol::ReplaceRequest;
use crate::protocol::repair_client::RepairClient;

/// Returns the cluster id, and the id of the member's successor.
pub async fn request_new_ids(
    config: &Config,
    old_ids: Option<(u64, u64)>,
    dialer: Dialer,
    urls: &[Url],
) -> Result<(u64, u64), RepairError> {
    let (cluster_id, member_id) = old_ids.unwrap_or_default();
    let request = ReplaceRequest {
        cluster_id,
        member_id,
        name: config.name.clone(),
        peer_urls: config.own_peer_urls(),
        free_bytes: config.data_dir.ancestors().find_map(FileSystem::of).map(|disk| disk.free_bytes),
    };
    let (_, no_members) = watch::channel(Default::default());
    let peers = Peers::new(
        (cluster_id, member_id),
        no_members,
        dialer,
        config.election_timeout,
        PeerMetrics::default(),
    );
    let last_answer = Mutex::new("none can be reached".to_owned());
    let channels = urls.iter().filter_map(|url| peers.channel(Lane::Forward, url.to_string()).ok());
    let mut calls: FuturesUnordered<_> =
        channels.map(|channel| ask(config, channel, &request, &last_answer)).collect();
    match timeout(REPAIR_TIMEOUT, calls.next()).await {
        Ok(answer) => answer.unwrap_or(Err(RepairError::Alone)),
        Err(_) => Err(RepairError::NoMajority(last_answer.lock().clone())),
    }
}

/// Repeats the request until this peer gives a final answer.
async fn ask(
    config: &Config,
    channel: PeerChannel,
    request: &ReplaceRequest,
    last_answer: &Mutex<String>,
) -> Result<(u64, u64), RepairError> {
    let mut client = RepairClient::new(channel);
    loop {
        let status = match client.replace(request.clone()).await {
            Ok(answer) => return Ok((answer.get_ref().cluster_id, answer.get_ref().member_id)),
            Err(status) => status,
        };
        match status.code() {
            Code::FailedPrecondition => return Err(RepairError::Refused(status.message().to_owned())),
            Code::Unimplemented => {
                return Err(RepairError::Refused("another member runs an older release".to_owned()));
            }
            // Only an error of the connection has a source.
            _ if std::error::Error::source(&status).is_some() => {}
            _ => status.message().clone_into(&mut last_answer.lock()),
        }
        sleep(config.election_timeout / 2).await;
    }
}
