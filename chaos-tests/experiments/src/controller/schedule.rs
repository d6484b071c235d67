//! Creates the experiments of a Schedule. A time is skipped if the last run has not finished, or if the controller was away.

use std::cmp::Reverse;
use std::sync::Arc;

use anyhow::{Context, Error, Result};
use balsa_client::Client;
use balsa_machinery::chaos::AUTHOR;
use balsa_machinery::cron;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::step::only;
use crate::api::decoded::Decoded;
use crate::api::experiment::Spec;
use crate::api::schedule::Status;
use crate::api::{Experiment, Schedule};
use crate::limits::PATIENCE;

const HISTORY: usize = 5;

/// Returns when the schedule is due next.
pub async fn advance<const OF_CLUSTER: bool>(
    client: &Client,
    schedule: &Schedule<OF_CLUSTER>,
    experiments: &[Arc<Experiment<OF_CLUSTER>>],
) -> Result<Option<Timestamp>> {
    let spec = schedule.spec.get()?;
    let is_own = |one: &&Arc<Experiment<OF_CLUSTER>>| {
        one.namespace() == schedule.namespace()
            && one.metadata.owner_references.iter().flatten().any(|owner| owner.uid == schedule.uid())
    };
    let (mut finished, running): (Vec<_>, Vec<_>) =
        experiments.iter().filter(is_own).partition(|one| one.is_finished());
    finished.sort_by_key(|one| Reverse(one.created()));
    for old in finished.into_iter().skip(spec.history_limit.unwrap_or(HISTORY)) {
        client.delete::<Experiment<OF_CLUSTER>>(old.namespace(), old.name(), &only(old.uid())).await?;
    }
    if spec.suspend || schedule.is_deleting() {
        return Ok(None);
    }
    let now = Timestamp::now();
    let mut status = schedule.read_status()?;
    match next_time(schedule, status.last_time.unwrap_or(schedule.created())) {
        Err(error) => status.message = format!("{error:#}"),
        Ok(due) if due > now => return Ok(Some(due)),
        Ok(due) if due + PATIENCE < now || !running.is_empty() => {
            status = Status { last_time: Some(now), message: format!("the run of {due} was skipped") }
        }
        Ok(due) => {
            let mut experiment: Experiment<OF_CLUSTER> = schedule
                .child(format!("{}-{}", schedule.name(), due.as_second()), Decoded::of(&spec.experiment));
            experiment.metadata.annotations = schedule
                .metadata
                .annotations
                .clone()
                .map(|all| all.into_iter().filter(|(name, _)| name == AUTHOR).collect());
            let error = client.create(&experiment).await.err().filter(|error| !error.is_already_exists());
            status = Status {
                last_time: Some(now),
                message: error.map(|error| error.to_string()).unwrap_or_default(),
            };
        }
    }
    if schedule.status() != Some(&status) {
        client.update_status(&schedule.with_status(&status)).await?;
    }
    Ok(None)
}

fn next_time<const OF_CLUSTER: bool>(schedule: &Schedule<OF_CLUSTER>, after: Timestamp) -> Result<Timestamp> {
    let spec = schedule.spec.get()?;
    schedule
        .metadata
        .annotations
        .as_ref()
        .and_then(|all| all.get(AUTHOR))
        .context("the API server did not check the author's rights")?;
    spec.experiment.get().and_then(Spec::parse).context("experiment")?;
    let line: cron::Schedule = spec.schedule.parse().map_err(Error::msg).context("schedule")?;
    let zone = spec.time_zone.as_deref().map_or(Ok(TimeZone::UTC), TimeZone::get)?;
    line.next(after, &zone).context("the schedule is never due")
}
