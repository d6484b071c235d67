//! Runs `balsa store`: one member, outside a machine of `balsa up`.

mod args;
mod discovery;

use anyhow::{Context, Result};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

pub use self::args::Args;
use crate::{logging, shutdown};

pub async fn run(
    Args { member, extra }: Args,
    ready: oneshot::Sender<()>,
    stop: CancellationToken,
) -> Result<()> {
    if member.version {
        println!("etcd Version: {}", balsa_store::context::SERVER_VERSION);
        println!("Balsa Version: {}", env!("CARGO_PKG_VERSION"));
        return Ok(());
    }
    let file = member.config_file.clone();
    let member = member.resolve()?;
    logging::init(&member.log_level, &member.log.settings()?)?;
    match file {
        Some(path) => tracing::info!(
            path = %path.display(),
            "loaded server configuration, other configuration command line flags and environment variables will be ignored if provided"
        ),
        None => balsa_store::args::warn_about_unrecognized(),
    }
    shutdown::on_signal(&stop)?;
    extra.set_compaction_pace()?;
    let discovery = discovery::Discovery::of(&extra, &member)?;
    let mut config = member.into_config()?;
    if let Some(discovery) = discovery {
        let Some(found) = stop.run_until_cancelled(discovery.complete(&mut config)).await else {
            return Ok(());
        };
        found.context("find the members through --discovery-endpoints")?;
    }
    Ok(balsa_store::run(config, ready, stop).await?)
}
