//! `balsa console`.

use std::io::IsTerminal;
use std::net::Ipv4Addr;
use std::process::Stdio;

use anyhow::{Context, Result};
use balsa_history::ClusterFlags;
use futures::future::LocalBoxFuture;
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::address::Address;
use crate::server::Server;
use crate::session::Session;
use crate::view::Source;

#[derive(clap::Args)]
pub struct Args {
    /// The view to open: a URL from an earlier or another person's console, or its last part, like table?kind=pods
    #[arg(default_value = "overview")]
    view: String,
    /// Port on 127.0.0.1. Default: a free one
    #[arg(long)]
    port: Option<u16>,
    /// Only print the link, and do not start a browser
    #[arg(long)]
    no_browser: bool,
    #[command(flatten)]
    cluster: ClusterFlags,
}

/// The future is boxed so that this crate compiles it.
pub fn run(args: Args) -> LocalBoxFuture<'static, Result<()>> {
    Box::pin(async move {
        let source = Source::open(args.cluster.connect().await?).await?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, args.port.unwrap_or(0))).await;
        let listener = listener.context("listen on 127.0.0.1 (choose another --port)")?;
        let (session, link) = Session::begin(listener.local_addr()?.port());
        eprintln!("Open this link. It works once. Ctrl-C stops the console.");
        println!("{link}");
        if !args.no_browser && std::io::stdout().is_terminal() {
            // Without a desktop, the printed link is enough.
            Command::new("xdg-open")
                .arg(link)
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .ok();
        }
        Server { session, source, start: Address::parse(&args.view) }.run(listener).await;
        Ok(())
    })
}
