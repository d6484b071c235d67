//! The status of a Schedule.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::HasStatus;
use super::spec::ScheduleSpec;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_time: Option<Timestamp>,
    pub message: String,
}

impl HasStatus for ScheduleSpec {
    type Status = Status;
}
