//! Resolves a revision or an RFC 3339 time to a revision that the store can serve.

use std::str::FromStr;

use balsa_schema::error::ApiError;
use balsa_wire::archive as pb;
use jiff::Timestamp;

use crate::limits::HISTORY_CLOCK_SKEW;
use crate::storage::{ArchiveError, Store};

#[derive(Clone, Copy)]
pub(super) enum Moment {
    Revision(i64),
    Time(Timestamp),
}

impl FromStr for Moment {
    type Err = ApiError;

    fn from_str(text: &str) -> Result<Self, ApiError> {
        if text.parse().is_ok_and(|time: Timestamp| time > Timestamp::now() + HISTORY_CLOCK_SKEW) {
            return Err(ApiError::bad_request(format!(
                "{text} is in the future: check the day and the time zone"
            )));
        }
        let revision = text.parse().ok().filter(|revision| *revision > 0).map(Self::Revision);
        revision.or_else(|| text.parse().ok().map(Self::Time)).ok_or_else(|| {
            ApiError::bad_request(format!(
                "{text:?} is neither a revision nor a time like 2026-01-02T14:05:00Z"
            ))
        })
    }
}

impl Moment {
    pub async fn resolve(self, store: &Store) -> Result<i64, ApiError> {
        let status = match (store.archive_status(None).await, self) {
            (Err(ArchiveError::Absent(_)), Self::Revision(revision)) => return Ok(revision),
            (status, _) => status?,
        };
        let horizon = status.policy.and_then(|policy| policy.horizon).unwrap_or_default();
        let too_old = |what: String| {
            let (time, revision) = (time_of(horizon), horizon.revision);
            ArchiveError::OutOfReach(format!(
                "{what} is too old: history reaches back to {time} (revision {revision})"
            ))
        };

        match self {
            Self::Revision(revision) if revision < horizon.revision => {
                Err(too_old(format!("revision {revision}")).into())
            }
            Self::Revision(revision) if revision > status.revision => {
                Err(ApiError::bad_request(format!("revision {revision} is in the future")))
            }
            Self::Revision(revision) => Ok(revision),
            Self::Time(time) if time < time_of(horizon) => Err(too_old(time.to_string()).into()),
            Self::Time(time) => Ok(store.archive_status(Some(time.as_millisecond())).await?.revision),
        }
    }
}

pub(super) fn time_of(moment: pb::Moment) -> Timestamp {
    Timestamp::from_millisecond(moment.unix_ms).unwrap_or_default()
}
