//! Runs `balsa store`: one member, outside a machine of `balsa up`.

mod discovery;

use anyhow::{Context, Result};
use balsa_store::args::Flags;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::cli::logging;
use crate::host::shutdown;

pub async fn run(flags: Flags, ready: oneshot::Sender<()>, stop: CancellationToken) -> Result<()> {
    if flags.member.version {
        println!("etcd Version: {}", balsa_store::context::SERVER_VERSION);
        println!("Balsa Version: {}", env!("CARGO_PKG_VERSION"));
        return Ok(());
    }
    let file = flags.member.config_file.clone();
    let flags = flags.resolve()?;
    logging::init(&flags.member.log_level, &flags.member.log.settings()?)?;
    match file {
        Some(path) => tracing::info!(
            path = %path.display(),
            "loaded server configuration, other configuration command line flags and environment variables will be ignored if provided"
        ),
        None => balsa_store::args::warn_about_unrecognized(),
    }
    shutdown::on_signal(&stop)?;
    let discovery = discovery::Discovery::of(&flags)?;
    let mut settings = flags.into_settings()?;
    if let Some(discovery) = discovery {
        let Some(found) = stop.run_until_cancelled(discovery.complete(&mut settings.config)).await else {
            return Ok(());
        };
        found.context("find the members through --discovery-endpoints")?;
    }
    Ok(balsa_store::run::run_member(settings, ready, stop).await?)
}
