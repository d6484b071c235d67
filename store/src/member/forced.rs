//! Notices a `--force-new-cluster` that was left in a unit file, and would remove the members that were added since.
//!
//! The file `member/peers/forced` exists while the last start had that flag.

#![expect(clippy::disallowed_methods, reason = "runs before the member serves")]

use std::fs;
use std::io;

use futures::future::join_all;

use super::StartError;
use crate::config::Config;
use crate::consensus;
use crate::membership::peer_page;
use crate::net::connect::Connector;
use crate::repair::known_peers;

const FILE: &str = "member/peers/forced";

pub(crate) async fn refuse_repetition(config: &Config, connector: &Connector) -> Result<(), StartError> {
    if !config.force_new_cluster || !config.data_dir.join(FILE).exists() {
        return Ok(());
    }
    let peers = known_peers::saved(&config.data_dir);
    let pages = join_all(peers.iter().map(|url| peer_page::get(url, connector, "/members"))).await;
    let Some((url, _)) = peers.iter().zip(pages).find(|(_, page)| page.is_ok()) else { return Ok(()) };
    let text = format!(
        "the last start had --force-new-cluster too, and the member at {url} has joined since: remove that flag, or stop the other members to remove them again"
    );
    Err(consensus::start::StartError::Raft(text).into())
}

pub(crate) fn remember(config: &Config) -> io::Result<()> {
    let file = config.data_dir.join(FILE);
    if config.force_new_cluster {
        fs::create_dir_all(file.with_file_name(""))?;
        fs::write(file, "")?;
    } else if file.try_exists()? {
        fs::remove_file(file)?;
    }
    Ok(())
}
