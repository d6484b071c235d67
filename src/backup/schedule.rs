//! Takes backups on a schedule.
//!
//! A backup is due one period after the newest one at the destination, or at once if that one cannot be verified.
//! Restarts therefore neither delay nor repeat a backup, and machines can share a destination.
//! A change of the cluster's backup settings needs no restart.

use std::time::Duration;

use anyhow::{Result, ensure};
use jiff::Timestamp;
use tokio::time::timeout;

use crate::backup::Destination;
use crate::backup::limits::{LONGEST_PAUSE, RETRY};
use crate::backup::name::Name;
use crate::backup::receipt::Receipt;
use crate::backup::take::{read_back, take};
use crate::backup::unverified::Unverified;
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::backup_policy::{Policy, SHORTEST_PERIOD};
use crate::cluster::machines::folder_watch::FolderWatch;
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::machines::{Report, State, StoreClient};

const PROBLEM: &str = "backup";

pub async fn run(context: DutyContext) -> Result<()> {
    if !context.settings.state.identity.role.is_control_plane() {
        if context.settings.args.backup != Policy::default() {
            tracing::warn!("the --backup flags have no effect: only control planes take backups");
        }
        return Ok(());
    }
    tokio::join!(report_receipts(&context), keep_schedule(&context));
    Ok(())
}

/// Reports each backup of this machine, also those that `balsa backup` takes in another process.
async fn report_receipts(context: &DutyContext) {
    let layout = &context.settings.layout;
    let (mut files, mut reported) = (FolderWatch::new(vec![layout.data_dir.clone()]), None);
    loop {
        let last = Receipt::read(layout).map(|receipt| receipt.backup);
        if last != reported {
            context.change_report(|report| report.last_backup.clone_from(&last));
            reported = last;
        }
        files.changed().await;
    }
}

async fn keep_schedule(context: &DutyContext) {
    let mut report = context.report.subscribe();
    let mut is_serving = context.is_serving.clone();
    let (mut retry, mut good) = (RETRY.first, None);
    loop {
        let version = running_version(&report.borrow());
        let mut period = None;
        let attempt = async {
            let policy = announce_policy(context)?;
            period = policy.period();
            let Some(period) = period else { return anyhow::Ok(None) };
            if is_serving.wait_for(|is_serving| *is_serving).await.is_err() {
                return Ok(None);
            }
            let last = round(context, &policy, period, &mut good).await?;
            // With the jitter, one of the machines that share a destination goes first.
            Ok(Some(period.saturating_sub(age(last)) + period.mul_f64(rand::random_range(0.0..0.01))))
        };
        let outcome = attempt.await;
        let pause = match outcome {
            Ok(pause) => {
                context.set_problem(PROBLEM, None);
                retry = RETRY.first;
                pause
            }
            Err(error) => {
                tracing::error!("a scheduled backup failed: {error:#}");
                context.set_problem(
                    PROBLEM,
                    Some(format!("a scheduled backup failed: {error:#}; try it with balsa backup")),
                );
                let pause = retry.min(period.unwrap_or(retry));
                retry = RETRY.after(retry);
                Some(pause)
            }
        };
        let has_changed = async {
            drop(report.wait_for(|report| running_version(report) != version).await);
        };
        match pause {
            Some(pause) => drop(timeout(pause.clamp(SHORTEST_PERIOD, LONGEST_PAUSE), has_changed).await),
            None => has_changed.await,
        }
    }
}

/// The version of the cluster's settings that the machine runs with. `None` until its components serve.
fn running_version(report: &Report) -> Option<u64> {
    report.config.as_ref()?.version
}

fn announce_policy(context: &DutyContext) -> Result<Policy> {
    let policy = Policy::in_force(&context.settings.state, &SharedConfig::load(&context.settings.layout)?)?;
    context.change_report(|report| {
        report.backup_period_seconds = policy.period().map(|period| period.as_secs());
        report.encrypts_backups = Some(policy.recipients.encrypts());
    });
    Ok(policy)
}

/// Takes a backup if one is due, and returns the time of the last good one. `good` has been checked already.
async fn round(
    context: &DutyContext,
    policy: &Policy,
    period: Duration,
    good: &mut Option<Name>,
) -> Result<Timestamp> {
    let layout = &context.settings.layout;
    let state = State::load(layout)?;
    let destination = policy.location.for_writing(&state.cluster).destination(layout)?;
    let recipients = policy.recipients.parse()?;
    // A file from a clock that ran ahead must not suspend the schedule.
    let counts = |name: &Name| {
        name.cluster == state.cluster.id
            && name.time <= Timestamp::now()
            && (name.is_encrypted || recipients.is_empty())
    };
    let stored: Vec<Name> =
        destination.backups().await?.into_iter().map(|(name, _)| name).filter(counts).collect();
    let newest = stored.last().cloned();
    if newest != *good {
        *good = None;
        if let Some(name) = newest {
            match check(context, &destination, &name).await {
                Ok(()) => {
                    Unverified::remove(layout, &name)?;
                    *good = Some(name);
                }
                Err(error) => {
                    Unverified::add(layout, &name)?;
                    if Unverified::load(layout)?.pile_up(&stored, period, Timestamp::now()) {
                        return Err(
                            error.context("the latest backups are not verified, so the next one waits")
                        );
                    }
                    tracing::warn!("a new backup is due: {error:#}");
                }
            }
        }
    }
    if let Some(name) = good.as_ref().filter(|name| age(name.time) < period) {
        return Ok(name.time);
    }
    // A member without a majority may be stale, and its backups would displace better ones.
    let (member, _) = StoreClient::new(layout, &state).connect().await?;
    let (name, backup) = take(layout, member, &destination, recipients, policy.content).await?;
    tracing::info!(location = backup.location, revision = backup.revision, "a backup was taken");
    *good = Some(name.clone());
    let files: Vec<String> = destination.list().await?.into_iter().map(|entry| entry.name).collect();
    for file in policy.retention().expired(&files, &name, &Unverified::load(layout)?) {
        // A file that is locked must not keep the others, and the backup itself has succeeded.
        if let Err(error) = destination.delete(&file).await {
            tracing::warn!("an expired backup stays: {error:#}");
        }
    }
    Ok(name.time)
}

/// An encrypted backup can only be compared with its receipt. That of another machine is checked and reported there.
async fn check(context: &DutyContext, destination: &Destination, name: &Name) -> Result<()> {
    let (layout, location) = (&context.settings.layout, format!("{destination}{name}"));
    if !name.is_encrypted {
        let backup = read_back(destination, name, None, &layout.data_dir).await?;
        context.change_report(|report| report.last_backup = Some(backup));
    } else if let Some(receipt) = Receipt::read(layout).filter(|receipt| receipt.backup.location == location)
    {
        let sha256 = destination.digest(&name.to_string(), &layout.data_dir).await?;
        ensure!(sha256 == receipt.sha256, "{location} has changed since it was checked");
    } else {
        ensure!(!Unverified::load(layout)?.has(name), "{location} could not be read back, and is encrypted");
    }
    Ok(())
}

fn age(time: Timestamp) -> Duration {
    Timestamp::now().duration_since(time).try_into().unwrap_or_default()
}
