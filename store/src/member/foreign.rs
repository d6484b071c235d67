//! Notices a data directory that belongs to another member or cluster than the flags say.
//!
//! Flags may simply be out of date, so only a peer that knows this member under other ids proves it.
//! A directory with this member's own URL is never refused: it may come from a restore, and the peer from the former cluster.

use std::io;

use futures::future::join_all;

use crate::config::{Config, Settings};
use crate::limits::FOREIGN_PEER_INTERVAL;
use crate::membership::join;
use crate::membership::peer_page;
use crate::mvcc::Mvcc;
use crate::net::connect::Connector;
use crate::repair::known_peers;

/// `ids` are those of the directory: the cluster's, and then the member's.
pub(crate) async fn refuse(
    settings: &Settings,
    ids: (u64, u64),
    mvcc: &Mvcc,
    connector: &Connector,
) -> io::Result<()> {
    let config = &settings.config;
    if has_other_urls(config, ids.1, mvcc)
        && let Some((cluster_id, member_id)) =
            join::other_ids(config, ids, &known_peers::all(settings), connector).await
    {
        return Err(io::Error::other(format!(
            "it belongs to member {:x} of cluster {:x}, but {} is member {member_id:x} of cluster {cluster_id:x}: bring back that member's directory, or move this one away and replace the member",
            ids.1, ids.0, config.name
        )));
    }
    Ok(())
}

/// Goes on asking while the member runs, since its peers may start later.
pub(crate) async fn notice(
    settings: &Settings,
    ids: (u64, u64),
    mvcc: &Mvcc,
    connector: &Connector,
) -> io::Error {
    let config = &settings.config;
    let peers = known_peers::all(settings);
    loop {
        tokio::time::sleep(FOREIGN_PEER_INTERVAL).await;
        // With that flag, the operator has chosen this directory. A joining member has not received its own record yet.
        if config.force_new_cluster
            || mvcc.members().get(ids.1).is_none()
            || !has_other_urls(config, ids.1, mvcc)
        {
            continue;
        }
        // Unlike the check, this does not log the peers that are away.
        let pages = join_all(peers.iter().map(|url| peer_page::get(url, connector, "/members"))).await;
        if pages.iter().any(Result::is_ok)
            && let Err(error) = refuse(settings, ids, mvcc, connector).await
        {
            return error;
        }
    }
}

/// Whether neither the state nor the flags connect this id with this member's URLs.
fn has_other_urls(config: &Config, member_id: u64, mvcc: &Mvcc) -> bool {
    match mvcc.members().get(member_id) {
        Some(own) => !config.own_peer_urls().iter().any(|url| own.peer_urls.contains(url)),
        // A young member may not have flushed its state.
        None => member_id != config.own_id(),
    }
}
