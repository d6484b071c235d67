//! Takes backups on a schedule.
//!
//! The destination is the schedule's only memory: a backup is due one period after the newest one there, or at once if
//! that one is damaged. Restarts therefore neither delay nor repeat a backup, and machines can share a destination.

use std::time::Duration;

use anyhow::Result;
use jiff::Timestamp;

use crate::backup::Destination;
use crate::backup::limits::{LONGEST_PAUSE, RETRY};
use crate::backup::name::Name;
use crate::backup::take::{read_back, take};
use crate::duty::DutyContext;
use crate::machine::backup_policy::{Policy, SHORTEST_PERIOD};
use crate::machine::record::LastBackup;
use crate::machine::{State, StoreClient};

pub async fn run(mut context: DutyContext) -> Result<()> {
    if !context.settings.state.identity.role.is_control_plane() {
        if context.settings.args.backup != Policy::default() {
            tracing::warn!("the --backup flags have no effect: only control planes take backups");
        }
        return Ok(());
    }
    let Some(period) = context.settings.state.backup.period() else { return Ok(()) };
    context.change_report(|report| report.backup_period_seconds = Some(period.as_secs()));
    if context.is_up.wait_for(|is_up| *is_up).await.is_err() {
        return Ok(());
    }
    let mut retry = RETRY.first;
    loop {
        let pause = match round(&context, period).await {
            Ok(last) => {
                context.set_problem("backup", None);
                retry = RETRY.first;
                // With the jitter, one of the machines that share a destination goes first.
                period.saturating_sub(age(last)) + period.mul_f64(rand::random_range(0.0..0.01))
            }
            Err(error) => {
                tracing::error!("a scheduled backup failed: {error:#}");
                context.set_problem(
                    "backup",
                    Some(format!("a scheduled backup failed: {error:#}; try it with balsa backup")),
                );
                let pause = retry.min(period);
                retry = RETRY.after(retry);
                pause
            }
        };
        tokio::time::sleep(pause.clamp(SHORTEST_PERIOD, LONGEST_PAUSE)).await;
    }
}

/// Takes a backup if one is due, and returns the time of the last good one.
async fn round(context: &DutyContext, period: Duration) -> Result<Timestamp> {
    let layout = &context.settings.layout;
    let state = State::load(layout)?;
    let destination = state.backup.location.destination(layout)?;
    if let Some(time) = report_newest(context, &destination).await?.filter(|time| age(*time) < period) {
        return Ok(time);
    }
    // A member without a majority may be stale, and its backups would displace better ones.
    let (member, _) = StoreClient::new(layout, &state).connect().await?;
    let (name, backup) = take(layout, member, &destination).await?;
    tracing::info!(location = backup.location, revision = backup.revision, "a backup was taken");
    context.change_report(|report| report.last_backup = Some(backup));
    let files: Vec<String> = destination.list().await?.into_iter().map(|entry| entry.name).collect();
    for file in state.backup.retention().expired(&files, &name) {
        destination.delete(&file).await?;
    }
    Ok(name.time)
}

/// Returns the time of this cluster's newest backup, if it is good. A backup that is in the report is not read again.
async fn report_newest(context: &DutyContext, destination: &Destination) -> Result<Option<Timestamp>> {
    let settings = &context.settings;
    // A file from a clock that ran ahead must not suspend the schedule.
    let counts = |name: &Name| name.cluster == settings.state.cluster.id && name.time <= Timestamp::now();
    let Some((name, _)) = destination.backups().await?.into_iter().rfind(|(name, _)| counts(name)) else {
        return Ok(None);
    };
    let is_reported = context
        .report
        .borrow()
        .last_backup
        .as_ref()
        .is_some_and(|LastBackup { time, .. }| *time == name.time);
    if !is_reported {
        match read_back(destination, &name, &settings.layout.data_dir).await {
            Ok(backup) => context.change_report(|report| report.last_backup = Some(backup)),
            Err(error) => {
                tracing::warn!("a new backup is due: {error:#}");
                return Ok(None);
            }
        }
    }
    Ok(Some(name.time))
}

fn age(time: Timestamp) -> Duration {
    Timestamp::now().duration_since(time).try_into().unwrap_or_default()
}
