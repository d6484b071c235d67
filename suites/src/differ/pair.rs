//! The two servers under comparison.

use std::path::Path;

use anyhow::{Context, Result};
use jiff::Timestamp;

use super::accepted::Accepted;
use super::compare::{Comparison, compare};
use super::script::{Script, Verb};
use super::server::{Binary, Fixture, Server};
use super::{limits, session};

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

    pub async fn install(&mut self, fixture: Fixture) -> Result<()> {
        tokio::try_join!(self.upstream.install(fixture.clone()), self.balsa.install(fixture)).map(drop)
    }

    /// Plays a script on both servers, and records upstream's answers in it.
    ///
    /// Stored times are whole seconds, and decide the order of managers and whether a write changes anything. So a script that
    /// differs while a second ends is played again.
    pub async fn play(&mut self, script: &mut Script) -> Result<Comparison> {
        for _ in 1..limits::PLAY_ATTEMPTS {
            let second = Timestamp::now().as_second();
            let comparison = self.play_once(script).await?;
            let is_timeless = script.steps[0].verb == Verb::Evaluate;
            if comparison.differences.is_empty() || is_timeless || Timestamp::now().as_second() == second {
                return Ok(comparison);
            }
        }
        self.play_once(script).await
    }

    async fn play_once(&mut self, script: &mut Script) -> Result<Comparison> {
        let (upstream, balsa) = tokio::try_join!(
            session::play(&mut self.upstream, script),
            session::play(&mut self.balsa, script)
        )?;
        let comparison = compare(script, &upstream, &balsa, &self.accepted);
        script.record(upstream);
        Ok(comparison)
    }
}
