//! Refuses a `--force-new-cluster` that would remove a running majority, or that was left in a unit file.
//!
//! The file `member/peers/forced` exists while the last start had that flag.

#![expect(clippy::disallowed_methods, reason = "runs before the member serves")]

use std::fs;
use std::io;

use futures::future::join_all;

use super::StartError;
use crate::config::{Config, Settings};
use crate::consensus;
use crate::membership::{join, peer_page};
use crate::net::connect::Connector;
use crate::repair::known_peers;

const FILE: &str = "member/peers/forced";

pub(crate) async fn check(settings: &Settings, connector: &Connector) -> Result<(), StartError> {
    let config = &settings.config;
    if !config.force_new_cluster {
        return Ok(());
    }
    refuse_repetition(config, connector).await?;
    if join::others_have_majority(config, &known_peers::all(settings), connector).await {
        let text = "--force-new-cluster would remove a majority that is running, and may have newer data: remove that flag, or stop the other members first";
        return Err(consensus::start::StartError::Raft(text.to_owned()).into());
    }
    Ok(())
}

async fn refuse_repetition(config: &Config, connector: &Connector) -> Result<(), StartError> {
    if !config.data_dir.join(FILE).exists() {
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
