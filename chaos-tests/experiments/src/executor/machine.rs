//! Strikes this machine's network, or the processes of its components. That may include this process.

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use balsa_faults::{Action, Evidence, Job, Process};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::hold;
use super::strike::Versions;
use crate::api::strike::{Order, Report, Stage, Task};
use crate::limits::{LATENESS, LEAD, TICK};
use crate::store_check::Credentials;

pub struct Machine {
    pub uid: String,
    pub jobs_dir: PathBuf,
    pub has_ipv6: bool,
    /// Lists those that run now.
    pub components: Box<dyn Fn() -> Vec<Component> + Send + Sync>,
    pub store: Credentials,
}

pub struct Component {
    pub name: String,
    pub pid: i32,
    /// Its process is known to be restarted after a kill.
    pub is_supervised: bool,
}

impl Machine {
    pub(super) async fn strike(
        &self,
        order: &Order,
        mut versions: Versions,
        report: &watch::Sender<Report>,
        stop: &CancellationToken,
    ) -> Result<()> {
        let lead =
            async || stop.run_until_cancelled(sleep(LEAD)).await.context("it was stopped before it began");
        let (action, processes) = match &order.task {
            Task::Hold(action @ Action::Network { .. }) => (action.clone(), Vec::new()),
            Task::PauseComponents { components } => {
                (Action::Suspend {}, self.find(components, report, |_| true)?)
            }
            Task::KillComponents { components, allows_no_restart } => {
                let doomed = self.find(components, report, |one| one.is_supervised || *allows_no_restart)?;
                report.send_modify(|report| (report.phase, report.doomed) = (Stage::Active, doomed.clone()));
                let stored = versions
                    .wait_for(|strike| strike.status().is_some_and(|stored| !stored.doomed.is_empty()));
                timeout(LATENESS, stored)
                    .await
                    .context("the machine could not reach the API server in time")??;
                lead().await?;
                doomed.iter().try_for_each(Process::kill)?;
                return count_dead(report).await;
            }
            _ => bail!("the Strike was sent to the wrong component"),
        };
        lead().await?;
        let job = Job {
            id: rand::random(),
            length: order.length,
            action,
            network_namespace: None,
            has_ipv6: self.has_ipv6,
            processes,
        };
        hold::run(&self.jobs_dir, &job, report, stop).await
    }

    /// Returns the processes of these components, or of all. This process comes last.
    fn find(
        &self,
        names: &[String],
        report: &watch::Sender<Report>,
        may_end: impl Fn(&Component) -> bool,
    ) -> Result<Vec<Process>> {
        let all = (self.components)();
        for name in names {
            ensure!(all.iter().any(|one| one.name == *name), "it runs no {name}");
        }
        let mut named =
            Vec::from_iter(all.iter().filter(|one| names.is_empty() || names.contains(&one.name)));
        ensure!(
            named.iter().all(|one| may_end(one)),
            "systemd does not run Balsa here, so nothing may restart it: use `pause`, or set `allowNoRestart: true`"
        );
        named.sort_by_key(|one| (one.pid.cast_unsigned() == std::process::id(), one.pid));
        named.dedup_by_key(|one| one.pid);
        let describe = |pid| {
            format!(
                "pid {pid} ran {}",
                Vec::from_iter(all.iter().filter(|one| one.pid == pid).map(|one| one.name.as_str()))
                    .join(", ")
            )
        };
        report.send_modify(|report| {
            report.note = Vec::from_iter(named.iter().map(|one| describe(one.pid))).join("; ")
        });
        named.iter().map(|one| Process::find(one.pid)).collect()
    }
}

/// If this process was among the killed, its successor calls this.
pub async fn count_dead(report: &watch::Sender<Report>) -> Result<()> {
    let doomed = report.borrow().doomed.clone();
    let ended = async {
        while doomed.iter().any(Process::is_alive) {
            sleep(TICK).await;
        }
    };
    timeout(LATENESS, ended).await.context("a process has not ended")?;
    report.send_modify(|report| report.evidence = Evidence::new(doomed.len() as u64, "processes killed"));
    Ok(())
}
