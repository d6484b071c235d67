//! Creates the experiments of a Schedule. A time is skipped if the last run has not finished, or if the controller was away.

use std::cmp::Reverse;
use std::sync::Arc;

use anyhow::{Context, Error, Result};
use balsa_client::Client;
use balsa_machinery::chaos::AUTHOR;
use balsa_machinery::cron;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};

use super::step::only;
use crate::api::Object;
use crate::api::experiment::Spec;
use crate::limits::PATIENCE;

const HISTORY: u64 = 5;

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    #[serde(skip_serializing_if = "Option::is_none")]
    last_time: Option<Timestamp>,
    message: String,
}

/// Returns when the schedule is due next.
pub async fn advance<const SCHEDULE: usize, const EXPERIMENT: usize>(
    client: &Client,
    schedule: &Object<SCHEDULE>,
    experiments: &[Arc<Object<EXPERIMENT>>],
) -> Result<Option<Timestamp>> {
    let is_own = |one: &&Arc<Object<EXPERIMENT>>| {
        one.namespace() == schedule.namespace()
            && one.metadata.owner_references.iter().flatten().any(|owner| owner.uid == schedule.uid())
    };
    let (mut finished, running): (Vec<_>, Vec<_>) =
        experiments.iter().filter(is_own).partition(|one| one.is_finished());
    finished.sort_by_key(|one| Reverse(one.created()));
    for old in finished.into_iter().skip(schedule.spec["historyLimit"].as_u64().unwrap_or(HISTORY) as usize) {
        client.delete::<Object<EXPERIMENT>>(old.namespace(), old.name(), &only(old.uid())).await?;
    }
    if schedule.spec["suspend"] == true || schedule.is_stopped() {
        return Ok(None);
    }
    let (now, mut status) = (Timestamp::now(), schedule.read_status::<Status>()?);
    match next_time(schedule, status.last_time.unwrap_or(schedule.created())) {
        Err(error) => status.message = format!("{error:#}"),
        Ok(due) if due > now => return Ok(Some(due)),
        Ok(due) if due + PATIENCE < now || !running.is_empty() => {
            status = Status { last_time: Some(now), message: format!("the run of {due} was skipped") }
        }
        Ok(due) => {
            let mut experiment: Object<EXPERIMENT> = schedule.child(
                format!("{}-{}", schedule.name(), due.as_second()),
                schedule.spec["experiment"].clone(),
            );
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
    let updated = schedule.with_status(&status);
    if updated.status != schedule.status {
        client.update_status(&updated).await?;
    }
    Ok(None)
}

fn next_time<const SCHEDULE: usize>(schedule: &Object<SCHEDULE>, after: Timestamp) -> Result<Timestamp> {
    let spec = &schedule.spec;
    schedule
        .metadata
        .annotations
        .as_ref()
        .and_then(|all| all.get(AUTHOR))
        .context("the API server did not check the author's rights")?;
    Spec::parse(&spec["experiment"]).context("experiment")?;
    let line: cron::Schedule =
        spec["schedule"].as_str().unwrap_or_default().parse().map_err(Error::msg).context("schedule")?;
    let zone = spec["timeZone"].as_str().map_or(Ok(TimeZone::UTC), TimeZone::get)?;
    line.next(after, &zone).context("the schedule is never due")
}
