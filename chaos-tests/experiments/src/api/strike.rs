//! The spec and the status of a Strike: one fault or probe in one pod or API server, fully resolved.

use std::time::Duration;

use balsa_chaos_engine::history::series::Series;
use balsa_faults::client::ClientFault;
use balsa_faults::{Action, Evidence};
use serde::{Deserialize, Serialize};

use super::expectation::Probe;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Order {
    /// The experiment's uid. An owner reference could be removed.
    pub experiment: String,
    pub entry: Entry,
    pub node_name: String,
    pub pod: String,
    pub pod_uid: String,
    pub containers: Vec<String>,
    pub length: Duration,
    pub task: Task,
}

/// Stands in for the node and the pod of an order to an API server. No node can have such a name.
pub fn api_server(machine: &str) -> String {
    format!("{machine}/apiserver")
}

/// An index into a list of the experiment's spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Entry {
    Faults(usize),
    Expect(usize),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Task {
    Kill {},
    Client(ClientFault),
    /// The path of [`Action::Fill`] is the one in the container.
    Hold(Action),
    Probe {
        probe: Probe,
        every: Duration,
        timeout: Duration,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub phase: Stage,
    pub evidence: Evidence,
    pub series: Series,
    pub note: String,
    pub problem: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stage {
    #[default]
    Pending,
    /// The node writes this before it acts, so a strike happens once at most.
    Claimed,
    Active,
    Ended,
}
