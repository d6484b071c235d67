//! Chooses a server: dials them in order, each with a head start, and takes the first that is ready (as RFC 8305 does).

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use http::Uri;

use super::access::Access;
use super::limits::DIAL_STAGGER;
use super::link::Link;

pub enum Dialled {
    Ready(Link),
    /// No server is ready. This one may still serve reads, or explain what is wrong.
    Unready(Link),
    /// The cause for each server.
    Failed(String),
}

pub async fn dial(access: &Arc<Access>, servers: &[Uri]) -> Dialled {
    let mut waiting = servers.iter();
    let mut attempts = FuturesUnordered::new();
    let (mut unready, mut causes) = (None, Vec::new());
    loop {
        if let Some(server) = waiting.next() {
            attempts.push(attempt(access, server));
        }
        match tokio::time::timeout(DIAL_STAGGER, attempts.next()).await {
            Ok(Some(ready @ Dialled::Ready(_))) => return ready,
            Ok(Some(Dialled::Unready(link))) => unready = unready.or(Some(link)),
            Ok(Some(Dialled::Failed(cause))) => causes.push(cause),
            Ok(None) => return unready.map_or_else(|| Dialled::Failed(causes.join("; ")), Dialled::Unready),
            Err(_) => {}
        }
    }
}

async fn attempt(access: &Arc<Access>, server: &Uri) -> Dialled {
    match Link::open(server, access).await {
        Ok(link) if access.servers.len() == 1 || link.is_ready().await => Dialled::Ready(link),
        Ok(link) => Dialled::Unready(link),
        Err(error) => Dialled::Failed(format!("{server}: {error}")),
    }
}
