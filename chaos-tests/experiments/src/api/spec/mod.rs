//! The specs as users write them. The schemas are derived from these types, so a field's comment is its text in `kubectl explain`.

pub mod expect;
pub mod faults;
pub mod one_of;

use schemars_derive::JsonSchema;
use serde::Deserialize;

use self::expect::Check;
use self::faults::FaultEntry;
use self::one_of::OneOf;
use super::decoded::Decoded;
use super::units::Span;
use crate::limits::{EXPECTATIONS, FAULTS};

/// This keyword gives a field another schema in the namespaced kinds. With `null`, only the cluster-wide kinds have the field.
pub const NAMESPACED: &str = "x-namespaced";

/// Faults, and what must hold meanwhile. It runs once.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExperimentSpec {
    #[serde(flatten)]
    pub run: RunSpec,
    /// Ends the run and undoes its faults.
    pub stop: Option<bool>,
    /// Only names the machines that would be struck, in the status.
    #[schemars(extend("x-namespaced" = null))]
    pub dry_run: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunSpec {
    /// Each entry has one type of fault.
    #[schemars(length(max = FAULTS))]
    pub faults: Option<Vec<Decoded<FaultEntry>>>,
    /// Each entry has one type of expectation.
    #[schemars(length(max = EXPECTATIONS))]
    pub expect: Option<Vec<Decoded<OneOf<Check>>>>,
    /// Ends the run early, as VIOLATED.
    pub abort_when: Decoded<AbortWhen>,
    /// How long expectations are checked after the last fault. Default: 5s.
    pub settle: Option<Decoded<Span>>,
    /// Repeats the choice of pods. Default: random.
    pub seed: Option<u32>,
    /// The namespace of its pods, probes and objects.
    #[schemars(extend("x-namespaced" = null))]
    pub namespace: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AbortWhen {
    /// An expectation has failed for longer than this.
    pub longest_gap: Option<Span>,
}

/// Repeats an experiment.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScheduleSpec {
    /// A cron line, as in a CronJob.
    #[serde(default)]
    pub schedule: String,
    /// Default: UTC.
    pub time_zone: Option<String>,
    /// Starts no further runs.
    #[serde(default)]
    pub suspend: bool,
    /// How many finished experiments to keep. Default: 5.
    #[schemars(range(min = 1, max = 100))]
    pub history_limit: Option<usize>,
    /// The spec of each experiment.
    pub experiment: Decoded<RunSpec>,
}
