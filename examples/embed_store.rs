//! Runs a member of the store inside this program until Ctrl-C. It takes etcd's flags (docs/reference/rust-api.md).

use anyhow::Result;
use clap::Parser;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    store: balsa_store::Args,
}

#[tokio::main]
async fn main() -> Result<()> {
    let config = Flags::parse().store.into_config()?;
    let (ready, on_ready) = oneshot::channel();
    let shutdown = CancellationToken::new();
    let mut member = tokio::spawn(balsa_store::run(config, ready, shutdown.clone()));
    if on_ready.await.is_ok() {
        println!("the store serves clients");
    }
    tokio::select! {
        ended = &mut member => return Ok(ended??),
        interrupt = tokio::signal::ctrl_c() => interrupt?,
    }
    shutdown.cancel();
    Ok(member.await??)
}
