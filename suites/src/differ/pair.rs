//! The two servers under comparison.

use std::path::Path;

use anyhow::{Context, Result};

use super::accepted::Accepted;
use super::compare::{Comparison, compare};
use super::script::Script;
use super::server::{Binary, Server};
use super::session;

pub(super) struct Pair {
    pub upstream: Server,
    balsa: Server,
    accepted: Accepted,
}

impl Pair {
    pub async fn start(upstream: Binary, balsa: Binary, data: &Path) -> Result<Self> {
        let accepted = Accepted::read(data)?;
        let upstream = async { Server::start(upstream, data).await.context("start kube-apiserver") };
        let balsa = async { Server::start(balsa, data).await.context("start Balsa") };
        let (upstream, balsa) = tokio::try_join!(upstream, balsa)?;
        Ok(Self { upstream, balsa, accepted })
    }

    /// Plays a script on both servers, and records upstream's answers in it.
    pub async fn play(&mut self, script: &mut Script) -> Result<Comparison> {
        let (upstream, balsa) = tokio::try_join!(
            session::play(&mut self.upstream, script),
            session::play(&mut self.balsa, script)
        )?;
        let comparison = compare(script, &upstream, &balsa, &self.accepted);
        script.record(upstream);
        Ok(comparison)
    }
}
