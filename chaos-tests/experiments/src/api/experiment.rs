//! The spec and the status of an Experiment. The status holds all state of a run, so another controller can continue it.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_chaos_engine::history::series::Series;
use balsa_faults::Evidence;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::decoded::Decoded;
use super::expectation::{Expectation, State, Subject};
use super::fault::Fault;
use super::spec::{ExperimentSpec, RunSpec};
use super::strike::Finding;
use super::{Experiment, HasStatus};
use crate::limits::{PATIENCE, RECOVERY, STORE_CHECK};

const SETTLE: Duration = Duration::from_secs(5);

/// The interruption of a run with `dryRun` that could have started.
pub const DRY_RUN: &str = "it was a dry run";

/// Two voters of the store whose link is struck, or twice the same one if it is stopped.
pub type Cut = (String, String);

/// A [`RunSpec`] that has passed its checks, with its defaults filled in.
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
    /// When the phase began. A run that waited for the control plane adds that time.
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
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cuts: Vec<Cut>,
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
    /// The API version of a condition's resource, and whether it has namespaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub served: Option<(String, bool)>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub findings: BTreeMap<String, Finding>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub note: String,
}

impl Spec {
    pub fn parse(spec: &RunSpec) -> Result<Self> {
        let settle = spec.settle.as_ref().map(Decoded::get).transpose().context("settle")?;
        let parsed = Self {
            faults: each(spec.faults.as_deref(), "faults", Fault::parse)?,
            expect: each(spec.expect.as_deref(), "expect", Expectation::parse)?,
            abort_gap: spec.abort_when.get().context("abortWhen")?.longest_gap.map(|gap| gap.0),
            settle: settle.map_or(SETTLE, |span| span.0),
        };
        ensure!(!parsed.faults.is_empty(), "give at least one entry in `faults`");
        let has_gaps = parsed.expect.iter().any(|one| one.recovers_within().is_none());
        ensure!(
            parsed.abort_gap.is_none() || has_gaps,
            "abortWhen needs an expectation other than `recovers`"
        );
        ensure!(parsed.store_checks() <= 1, "give storeConsistency once");
        ensure!(
            parsed.store_checks() == 0 || parsed.planned() <= STORE_CHECK,
            "a run with storeConsistency can last {STORE_CHECK:?} at most"
        );
        Ok(parsed)
    }

    pub fn needs_machines(&self) -> bool {
        self.store_checks() > 0 || self.faults.iter().any(|fault| fault.machines.is_some())
    }

    /// How long a report may be overdue. A fault of a machine can keep any report from arriving.
    pub fn patience(&self) -> Duration {
        let outages = self.faults.iter().filter(|fault| fault.machines.is_some()).map(|fault| fault.length);
        if self.needs_machines() { outages.sum::<Duration>() + RECOVERY } else { PATIENCE }
    }

    fn store_checks(&self) -> usize {
        self.expect.iter().filter(|one| matches!(one.subject, Subject::Store)).count()
    }

    /// No run takes longer, with all its waits. Probes end by themselves then.
    pub fn longest(&self) -> Duration {
        self.planned()
            + 4 * self.patience()
            + RECOVERY * self.faults.iter().filter(|fault| fault.machines.is_some()).count() as u32
    }

    fn planned(&self) -> Duration {
        let faults = self.faults.iter().map(|fault| fault.at + fault.length).max().unwrap_or_default();
        let waits = self
            .expect
            .iter()
            .filter_map(|one| one.recovers_within().or(one.terms.longest_gap.map(|gap| gap.0)));
        faults + self.settle + waits.max().unwrap_or_default()
    }
}

fn each<E, T>(entries: Option<&[Decoded<E>]>, field: &str, parse: fn(&E) -> Result<T>) -> Result<Vec<T>> {
    let entries = entries.unwrap_or_default().iter().enumerate();
    entries
        .map(|(index, entry)| entry.get().and_then(parse).with_context(|| format!("{field}[{index}]")))
        .collect()
}

impl HasStatus for ExperimentSpec {
    type Status = Status;
}

impl Status {
    /// When the last fault ended, if all have.
    pub fn healed(&self) -> Option<Timestamp> {
        self.faults.iter().try_fold(self.start_time?, |last, fault| Some(last.max(fault.end_time?)))
    }
}

impl<const OF_CLUSTER: bool> Experiment<OF_CLUSTER> {
    pub fn is_finished(&self) -> bool {
        self.status.as_ref().and_then(|status| status.field("phase")) == Some(Phase::Finished)
    }

    pub fn is_stopped(&self) -> bool {
        self.is_deleting() || self.spec.ok().is_some_and(|spec| spec.stop == Some(true))
    }

    /// Unlike [`Self::read_spec`], this does not check that the spec fits the kind.
    pub fn parse_spec(&self) -> Result<Spec> {
        Spec::parse(&self.spec.get()?.run)
    }

    /// The namespace of its pods, service accounts and objects. A ClusterExperiment may have none.
    pub fn scope(&self) -> &str {
        if self.is_of_cluster() {
            self.spec.ok().and_then(|spec| spec.run.namespace.as_deref()).unwrap_or_default()
        } else {
            self.namespace()
        }
    }

    pub fn read_spec(&self) -> Result<Spec> {
        let spec = self.parse_spec()?;
        ensure!(
            self.is_of_cluster() || !spec.needs_machines(),
            "machines and the store need `kind: ClusterExperiment`"
        );
        let needs_namespace = spec.faults.iter().any(|fault| {
            fault.strikes_pods() || fault.api.as_ref().is_some_and(|api| api.service_account.is_some())
        }) || spec
            .expect
            .iter()
            .any(|one| matches!(one.subject, Subject::Probe(_) | Subject::State(State::Recovers { .. })));
        ensure!(
            !needs_namespace || !self.scope().is_empty(),
            "give `spec.namespace`, for its pods, probes and workloads"
        );
        Ok(spec)
    }
}

pub fn unix_ms(time: Timestamp) -> u64 {
    time.as_millisecond().try_into().unwrap_or_default()
}
