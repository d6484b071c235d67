//! The spec and the status of an Experiment. The status holds all state of a run, so another controller can continue it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_chaos_engine::history::series::Series;
use balsa_faults::Evidence;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Experiment;
use super::expectation::Expectation;
use super::fault::Fault;
use super::units::Span;
use crate::limits::PATIENCE;

const SETTLE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Spec {
    pub faults: Vec<Fault>,
    pub expect: Vec<Expectation>,
    pub abort_gap: Option<Duration>,
    pub settle: Duration,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    pub phase: Phase,
    /// When the phase began.
    pub since: Timestamp,
    /// The time from which `at` counts. A run that never started has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Timestamp>,
    pub seed: u32,
    /// Why the run ended early.
    pub interruption: String,
    pub verdict: String,
    /// The first reason for a verdict other than OK.
    pub message: String,
    pub faults: Vec<FaultStatus>,
    pub expect: Vec<Observed>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    #[default]
    Pending,
    /// Each expectation must hold once before the first fault.
    Checking,
    Running,
    /// The strikes are told to stop, and their last reports are awaited.
    Ending,
    Finished,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FaultStatus {
    pub what: String,
    pub strikes: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_time: Option<Timestamp>,
    /// All its strikes have begun.
    pub in_force: bool,
    /// A client has made its last write, and the kill of its pods is ordered.
    pub triggered: bool,
    pub evidence: Evidence,
    pub notes: Vec<String>,
    pub problems: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Observed {
    pub series: Series,
    /// When the controller last saw the series grow.
    pub heard: Timestamp,
    /// Why the series proves nothing.
    pub problem: String,
}

impl Spec {
    pub fn parse(spec: &Value) -> Result<Self> {
        let span = |value| Option::<Span>::deserialize(value).map(|span| span.map(|span| span.0));
        let parsed = Self {
            faults: each(spec, "faults", Fault::parse)?,
            expect: each(spec, "expect", Expectation::parse)?,
            abort_gap: span(&spec["abortWhen"]["longestGap"]).context("abortWhen")?,
            settle: span(&spec["settle"]).context("settle")?.unwrap_or(SETTLE),
        };
        ensure!(!parsed.faults.is_empty(), "give at least one entry in `faults`");
        let has_gaps = parsed.expect.iter().any(|one| one.recovers_within().is_none());
        ensure!(
            parsed.abort_gap.is_none() || has_gaps,
            "abortWhen needs an expectation other than `recovers`"
        );
        Ok(parsed)
    }

    /// No run takes longer, with all its waits. Probes end by themselves then.
    pub fn longest(&self) -> Duration {
        let faults = self.faults.iter().map(|fault| fault.at + fault.length).max().unwrap_or_default();
        let waits = self
            .expect
            .iter()
            .filter_map(|one| one.recovers_within().or(one.terms.longest_gap.map(|gap| gap.0)));
        faults + self.settle + waits.max().unwrap_or_default() + 4 * PATIENCE
    }
}

fn each<T>(spec: &Value, field: &str, parse: fn(&Value) -> Result<T>) -> Result<Vec<T>> {
    let entries = spec[field].as_array().into_iter().flatten().enumerate();
    entries.map(|(index, entry)| parse(entry).with_context(|| format!("{field}[{index}]"))).collect()
}

impl Status {
    /// When the last fault ended, if all have.
    pub fn healed(&self) -> Option<Timestamp> {
        self.faults.iter().try_fold(self.start_time?, |last, fault| Some(last.max(fault.end_time?)))
    }
}

impl Experiment {
    pub fn is_finished(&self) -> bool {
        self.status["phase"] == "Finished"
    }
}

pub fn unix_ms(time: Timestamp) -> u64 {
    time.as_millisecond().try_into().unwrap_or_default()
}
