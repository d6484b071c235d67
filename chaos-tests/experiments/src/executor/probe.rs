//! Repeats one probe on a thread in the pod's network namespace, so it reaches no more than the pod can.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use futures::{StreamExt, stream};
use jiff::Timestamp;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, MissedTickBehavior, timeout};
use tokio_util::sync::CancellationToken;

use super::requests;
use super::resolver::Resolver;
use super::sandbox::Sandbox;
use crate::api::expectation::{Probe, parse_address};
use crate::api::experiment::unix_ms;
use crate::api::strike::{Order, Report, Stage};
use crate::limits::PROBES_IN_FLIGHT;

const POD_GONE: &str = "the probing pod has ended: choose one that no fault deletes, with `from`";

pub struct Prober {
    pub sandbox: Sandbox,
    pub resolver: Resolver,
    pub order: Order,
    pub probe: Probe,
    pub every: Duration,
    pub timeout: Duration,
}

impl Prober {
    pub async fn run(self, report: watch::Sender<Report>, stop: CancellationToken) -> Result<()> {
        let (done, outcome) = oneshot::channel();
        let work = move || {
            let probing = || {
                tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build()?
                    .block_on(self.repeat(&report, &stop))
            };
            done.send(balsa_faults::namespace::within(&self.sandbox.network_namespace, probing)).ok();
        };
        std::thread::Builder::new().name("chaos-probe".to_owned()).spawn(work)?;
        outcome.await??.context(POD_GONE)
    }

    async fn repeat(&self, report: &watch::Sender<Report>, stop: &CancellationToken) -> Result<()> {
        let (origin, origin_ms, mut ticks) =
            (Instant::now(), unix_ms(Timestamp::now()), tokio::time::interval(self.every));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let ticks = stream::poll_fn(|context| ticks.poll_tick(context).map(Some))
            .take_until(timeout(self.order.length, stop.cancelled()));
        let probes = ticks.map(async |_| {
            let began = Instant::now();
            let outcome = timeout(self.timeout, self.once())
                .await
                .unwrap_or_else(|_| Err(anyhow!("no answer within {:?}", self.timeout)));
            (
                origin_ms + (began - origin).as_millis() as u64,
                outcome.map(|()| began.elapsed()).map_err(|error| format!("{error:#}")),
            )
        });
        let mut results = std::pin::pin!(probes.buffered(PROBES_IN_FLIGHT as usize + 1));
        while let Some((at_ms, outcome)) = results.next().await {
            ensure!(self.sandbox.is_alive().await, POD_GONE);
            report.send_modify(|report| {
                report.phase = Stage::Active;
                report.series.add(at_ms, outcome);
            });
        }
        Ok(())
    }

    async fn once(&self) -> Result<()> {
        match &self.probe {
            Probe::Http { url, status, contains } => {
                requests::http(&self.resolver, url, *status, contains.as_deref()).await
            }
            Probe::Prometheus { url, query } => requests::prometheus(&self.resolver, url, query).await,
            Probe::Tcp { address } => {
                let (host, port) = parse_address(address)?;
                self.resolver.connect(&host, port).await.map(drop)
            }
            Probe::Dns { name } => self.resolver.resolve(name).await.map(drop),
            Probe::Command { run } => self.sandbox.exec(&self.order.containers, run, self.timeout).await,
        }
    }
}
