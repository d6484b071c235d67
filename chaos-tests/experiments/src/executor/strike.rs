//! Claims one Strike, does its task, and keeps its status current. The task never waits for the API server.

use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::sandbox::Sandbox;
use super::{Arena, Config, client, hold, machine, probe, store};
use crate::api::Strike;
use crate::api::strike::{Report, Stage, Task};
use crate::limits::{LATENESS, PATIENCE, REPORT_INTERVAL, STRIKES_PER_NODE};
use crate::store_check;

/// It closes when the Strike is deleted.
pub type Versions = watch::Receiver<Arc<Strike>>;

pub async fn run(config: Arc<Config>, slots: Arc<Semaphore>, versions: Versions) {
    let strike = versions.borrow().clone();
    let found: Report = strike.read_status().unwrap_or_default();
    let (stage, report, stop) = (found.phase, watch::Sender::new(found), CancellationToken::new());
    if stage == Stage::Ended {
        return;
    }
    let task = async {
        if stage != Stage::Pending {
            return resume(&config, &strike, &report, &stop).await;
        }
        let _slot = slots
            .try_acquire()
            .with_context(|| format!("the node already has {STRIKES_PER_NODE} faults and probes"))?;
        report.send_modify(|report| report.phase = Stage::Claimed);
        let is_claimed = |strike: &Arc<Strike>| strike.status().is_some();
        timeout(LATENESS, versions.clone().wait_for(is_claimed))
            .await
            .context("the node could not reach the API server in time")??;
        ensure!(!versions.borrow().is_stopped(), "it was stopped before it began");
        ensure!(
            Timestamp::now() < strike.created() + PATIENCE,
            "it reached the node too late, or the node's clock is ahead"
        );
        carry_out(&config, &strike, versions.clone(), &report, &stop).await
    };
    let work = async {
        let problem = task.await.err().map(|error| format!("{error:#}")).unwrap_or_default();
        report.send_modify(|report| (report.phase, report.problem) = (Stage::Ended, problem));
    };
    let follow = async {
        versions.clone().wait_for(|strike| strike.is_stopped()).await.ok();
        stop.cancel();
    };
    tokio::join!(work, follow, publish(&config, versions.clone(), report.subscribe()));
}

/// Continues a task that an earlier life of this process claimed.
async fn resume(
    config: &Config,
    strike: &Strike,
    report: &watch::Sender<Report>,
    stop: &CancellationToken,
) -> Result<()> {
    match (&config.arena, strike.order()?.task) {
        (Arena::Machine(machine), Task::CheckStore { .. }) => {
            store::follow(&store::folder(&machine.jobs_dir, strike.uid()), report, stop).await
        }
        (Arena::Machine(_), Task::KillComponents { .. }) => machine::count_dead(report).await,
        _ => bail!("the node restarted, which ended it early"),
    }
}

async fn carry_out(
    config: &Config,
    strike: &Strike,
    versions: Versions,
    report: &watch::Sender<Report>,
    stop: &CancellationToken,
) -> Result<()> {
    let order = strike.order().context("upgrade the node, which does not understand this")?;
    let find = |socket| Sandbox::find(socket, strike.namespace(), &order.pod_uid);
    tracing::info!(namespace = strike.namespace(), pod = order.pod, entry = ?order.entry, length = ?order.length, "a chaos strike begins");
    match (&config.arena, order.task.clone()) {
        (Arena::Clients(faults), Task::Client(fault)) => {
            let revision = strike.metadata.resource_version.as_deref().unwrap_or_default().parse()?;
            client::hold(faults.arm(fault, revision), order.length, report, stop).await;
            Ok(())
        }
        (Arena::Machine(machine), Task::CheckStore { members, seed }) => {
            let folder = store::folder(&machine.jobs_dir, strike.uid());
            let job = store_check::Job {
                owner: machine.uid.clone(),
                members,
                credentials: machine.store.clone(),
                seed,
                length: order.length,
            };
            store::start(&folder, &job).await?;
            store::follow(&folder, report, stop).await
        }
        (Arena::Machine(machine), _) => machine.strike(&order, versions, report, stop).await,
        (Arena::Clients(_), _)
        | (
            Arena::Pods(_),
            Task::Client(_)
            | Task::KillComponents { .. }
            | Task::PauseComponents { .. }
            | Task::CheckStore { .. },
        ) => {
            bail!("the Strike was sent to the wrong component")
        }
        (Arena::Pods(config), Task::Kill {}) => {
            let pids = find(&config.runtime_socket).await?.kill(&order.containers).await?;
            let evidence = balsa_faults::Evidence::new(pids.len() as u64, "containers killed");
            report.send_modify(|report| {
                (report.evidence, report.note) = (evidence, format!("ended the pids {pids:?}"))
            });
            Ok(())
        }
        (Arena::Pods(config), Task::Hold(action)) => {
            hold::run(
                &config.jobs_dir,
                &find(&config.runtime_socket).await?.job(&order, action).await?,
                report,
                stop,
            )
            .await
        }
        (Arena::Pods(config), Task::Probe { probe, every, timeout }) => {
            let sandbox = find(&config.runtime_socket).await?;
            let resolver = super::resolver::Resolver::new(
                config.cluster_dns,
                strike.namespace(),
                &config.cluster_domain,
            );
            probe::Prober { sandbox, resolver, order, probe, every, timeout }
                .run(report.clone(), stop.clone())
                .await
        }
    }
}

/// Writes at once when the stage changes, and otherwise at intervals.
async fn publish(config: &Config, mut versions: Versions, mut report: watch::Receiver<Report>) {
    while versions.has_changed().is_ok() {
        let (strike, current) = (versions.borrow_and_update().clone(), report.borrow().clone());
        if strike.read_status().is_ok_and(|stored: Report| stored == current) {
            if current.phase == Stage::Ended {
                return;
            }
        } else {
            match timeout(LATENESS, config.client.update_status(&strike.with_status(&current))).await {
                Ok(Err(error)) if !error.is_conflict() && !error.is_not_found() => {
                    tracing::warn!(%error, "a strike's report was not written")
                }
                _ => {}
            }
            // The next write needs the new resourceVersion.
            timeout(REPORT_INTERVAL, versions.changed()).await.ok();
        }
        timeout(REPORT_INTERVAL, report.wait_for(|report| report.phase != current.phase)).await.ok();
    }
}
