//! The released scenario of a cluster, which `KubeScenario` succeeds.

use std::time::Duration;

use anyhow::Result;
use balsa_chaos_engine::history::History;
use balsa_chaos_engine::properties::Property;
use serde::Deserialize;

use super::extras::Extras;
use super::scenario::Plan;
use crate::cluster::sabotage::Sabotage;
use crate::cluster::scenario::{KubeScenario, Workload};
use crate::scenario::Disk;
use crate::scenario::run::Options;
use crate::topology::{Kind, Topology};

#[derive(Clone, Debug, Deserialize)]
#[serde(from = "KubeScenario")]
pub struct ClusterScenario {
    pub name: String,
    /// Describes its purpose in a sentence or two.
    pub about: String,
    topology: Kind,
    members: u8,
    workers: u8,
    /// Of the members of the store.
    pub disk: Disk,
    pub duration: Duration,
    /// After which a client gives up on an answer.
    pub request_timeout: Duration,
    pub workloads: Vec<Workload>,
    pub faults: Vec<Plan>,
    /// Those that have something to say about the workloads, if left out.
    pub properties: Vec<Property>,
    /// The longest time without an acknowledged write around a fault that is no violation.
    pub writes_resume_within: Option<Duration>,
    /// After healing: nodes come back, pods are made and deleted.
    pub settles_within: Duration,
    /// Bugs that are made on purpose.
    pub sabotage: Vec<Sabotage>,
}

impl ClusterScenario {
    pub fn parse(text: &str) -> Result<Self> {
        KubeScenario::parse(text).map(Self::from)
    }

    /// Changes the length of the run.
    pub fn lasting(self, duration: Duration) -> Result<Self> {
        KubeScenario::from(self).lasting(duration).map(Self::from)
    }

    pub fn is_one(text: &str) -> bool {
        KubeScenario::is_one(text)
    }

    pub fn topology(&self) -> Topology {
        KubeScenario::from(self.clone()).topology()
    }
}

impl From<ClusterScenario> for KubeScenario {
    fn from(scenario: ClusterScenario) -> Self {
        Self {
            name: scenario.name,
            about: scenario.about,
            topology: scenario.topology,
            members: scenario.members,
            workers: scenario.workers,
            disk: scenario.disk,
            duration: scenario.duration,
            request_timeout: scenario.request_timeout,
            workloads: scenario.workloads,
            faults: scenario.faults.into_iter().map(Into::into).collect(),
            properties: scenario.properties,
            writes_resume_within: scenario.writes_resume_within,
            settles_within: scenario.settles_within,
            sabotage: scenario.sabotage,
        }
    }
}

impl From<KubeScenario> for ClusterScenario {
    fn from(scenario: KubeScenario) -> Self {
        Self {
            name: scenario.name,
            about: scenario.about,
            topology: scenario.topology,
            members: scenario.members,
            workers: scenario.workers,
            disk: scenario.disk,
            duration: scenario.duration,
            request_timeout: scenario.request_timeout,
            workloads: scenario.workloads,
            faults: scenario.faults.into_iter().map(Into::into).collect(),
            properties: scenario.properties,
            writes_resume_within: scenario.writes_resume_within,
            settles_within: scenario.settles_within,
            sabotage: scenario.sabotage,
        }
    }
}

/// Runs without [`Extras`], so each newer fault acts as the nearest released one.
pub fn run(scenario: &ClusterScenario, options: &Options) -> Result<History> {
    run_with(scenario, &Extras::default(), options)
}

/// Runs to the end and returns what was seen; the history is in the folder as well.
pub fn run_with(scenario: &ClusterScenario, extras: &Extras, options: &Options) -> Result<History> {
    KubeScenario { faults: extras.complete(&scenario.faults), ..scenario.clone().into() }.run(options)
}
