//! The released scenario of a store and its plans, which `StoreScenario` and `FaultPlan` succeed.

use std::time::Duration;

use anyhow::Result;
use balsa_chaos_engine::history::History;
use balsa_chaos_engine::properties::Property;
use balsa_workloads::duration;
use rand::rngs::StdRng;
use serde::Deserialize;

use super::extras::Extras;
use super::verb::Verb;
use crate::Release;
use crate::faults::Arena;
use crate::scenario::run::Options;
use crate::scenario::schedule::{Step, steps_of};
use crate::scenario::strikes::Strikes;
use crate::scenario::{Disk, FaultPlan, StoreScenario};
use crate::topology::Topology;
use crate::workloads::Workload;

#[derive(Clone, Debug, Deserialize)]
#[serde(from = "StoreScenario")]
pub struct Scenario {
    pub name: String,
    /// Describes its purpose in a sentence or two.
    pub about: String,
    pub members: u8,
    pub disk: Disk,
    /// The program that members run at first.
    pub starts_with: Release,
    /// Clients and members speak TLS and show certificates to each other.
    pub tls: bool,
    pub duration: Duration,
    /// After which a client gives up on an answer.
    pub request_timeout: Duration,
    pub workloads: Vec<Workload>,
    pub faults: Vec<Plan>,
    /// Those that have something to say about the workloads, if left out.
    pub properties: Vec<Property>,
    /// The longest time without any acknowledged write.
    pub writes_resume_within: Option<Duration>,
}

impl Scenario {
    pub fn parse(text: &str) -> Result<Self> {
        StoreScenario::parse(text).map(Self::from)
    }

    /// Changes the length of the run.
    pub fn lasting(self, duration: Duration) -> Result<Self> {
        StoreScenario::from(self).lasting(duration).map(Self::from)
    }

    pub fn needs_older(&self) -> bool {
        StoreScenario::from(self.clone()).needs_older()
    }
}

impl From<Scenario> for StoreScenario {
    fn from(scenario: Scenario) -> Self {
        Self {
            name: scenario.name,
            about: scenario.about,
            members: scenario.members,
            disk: scenario.disk,
            starts_with: scenario.starts_with,
            tls: scenario.tls,
            duration: scenario.duration,
            request_timeout: scenario.request_timeout,
            workloads: scenario.workloads,
            faults: scenario.faults.into_iter().map(Into::into).collect(),
            properties: scenario.properties,
            writes_resume_within: scenario.writes_resume_within,
        }
    }
}

impl From<StoreScenario> for Scenario {
    fn from(scenario: StoreScenario) -> Self {
        Self {
            name: scenario.name,
            about: scenario.about,
            members: scenario.members,
            disk: scenario.disk,
            starts_with: scenario.starts_with,
            tls: scenario.tls,
            duration: scenario.duration,
            request_timeout: scenario.request_timeout,
            workloads: scenario.workloads,
            faults: scenario.faults.into_iter().map(Into::into).collect(),
            properties: scenario.properties,
            writes_resume_within: scenario.writes_resume_within,
        }
    }
}

/// Runs without [`Extras`], so each newer fault acts as the nearest released one.
pub fn run(scenario: &Scenario, options: &Options) -> Result<History> {
    run_with(scenario, &Extras::default(), options)
}

/// Runs to the end and returns what was seen; the history is in the folder as well.
pub fn run_with(scenario: &Scenario, extras: &Extras, options: &Options) -> Result<History> {
    StoreScenario { faults: extras.complete(&scenario.faults), ..scenario.clone().into() }.run(options)
}

#[derive(Clone, Debug, Deserialize)]
pub struct Plan {
    /// Once, at this time.
    #[serde(default, deserialize_with = "duration::optional")]
    pub at: Option<Duration>,
    /// Again and again, at this distance.
    #[serde(default, deserialize_with = "duration::optional")]
    pub every: Option<Duration>,
    /// How long until it is undone.
    #[serde(rename = "for", deserialize_with = "duration::deserialize")]
    pub lasts: Duration,
    /// What: the words that are left belong to the verb, which refuses those that it does not know.
    #[serde(flatten)]
    pub verb: Verb,
}

impl Plan {
    pub fn check(&self, disk: Disk, topology: &Topology, length: Duration) -> Result<()> {
        FaultPlan::from(self.clone()).check(disk, topology, length)
    }
}

impl From<Plan> for FaultPlan {
    fn from(Plan { at, every, lasts, verb }: Plan) -> Self {
        Self { at, every, lasts, verb: verb.into() }
    }
}

impl From<FaultPlan> for Plan {
    fn from(FaultPlan { at, every, lasts, verb }: FaultPlan) -> Self {
        Self { at, every, lasts, verb: verb.into() }
    }
}

/// Returns the steps in order of time.
pub fn schedule(plans: &[Plan], length: Duration, random: &mut StdRng) -> Vec<Step> {
    steps_of(&Extras::default().complete(plans), length, random)
}

impl Strikes {
    /// Plays the schedule for `length`, or until an interruption. It calls `look` at every tick.
    pub fn run<A: Arena>(
        &mut self,
        arena: &mut A,
        plans: &[Plan],
        length: Duration,
        options: &Options,
        look: impl FnMut(&A),
    ) -> Result<()> {
        self.play(arena, &Extras::default().complete(plans), length, options, look)
    }
}
