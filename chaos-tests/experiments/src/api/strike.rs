//! The spec and the status of a Strike: one fault or probe in one pod, machine or API server, fully resolved.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use balsa_base::client_faults::ClientFault;
use balsa_chaos_engine::history::series::Series;
use balsa_chaos_engine::properties::Check;
use balsa_faults::{Action, Evidence, Process};
use schemars_derive::JsonSchema;
use serde::{Deserialize, Serialize};

use super::decoded::Decoded;
use super::expectation::Probe;
use super::{HasStatus, Strike};
use crate::limits::{VIOLATION_CHARS, VIOLATIONS_PER_PROPERTY};

/// One fault or probe in one pod, machine or API server. Only the chaos controller writes it.
#[derive(Deserialize, JsonSchema)]
#[schemars(extend("x-kubernetes-preserve-unknown-fields" = true))]
#[schemars(extend("properties" = { "nodeName": { "type": "string", "description": "The pod's node." } }))]
pub struct StrikeSpec {
    /// A Strike with a task of a newer release can still be stopped.
    #[serde(flatten)]
    #[schemars(skip)]
    pub order: Order<Decoded<Task>>,
    #[serde(default)]
    #[schemars(skip)]
    stop: bool,
}

impl HasStatus for StrikeSpec {
    type Status = Report;
}

impl Strike {
    pub fn order(&self) -> Result<Order> {
        let Order { experiment, entry, node_name, pod, pod_uid, containers, length, task } =
            self.spec.get()?.order.clone();
        Ok(Order {
            experiment,
            entry,
            node_name,
            pod,
            pod_uid,
            containers,
            length,
            task: task.get()?.clone(),
        })
    }

    pub fn is_stopped(&self) -> bool {
        self.is_deleting() || self.spec.ok().is_some_and(|spec| spec.stop)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Order<T = Task> {
    /// The experiment's uid. An owner reference could be removed.
    pub experiment: String,
    pub entry: Entry,
    pub node_name: String,
    pub pod: String,
    pub pod_uid: String,
    pub containers: Vec<String>,
    pub length: Duration,
    pub task: T,
}

/// Stands in for the node and the pod of an order to an API server. No node can have such a name.
pub fn api_server(machine: &str) -> String {
    format!("{machine}/apiserver")
}

/// Stands in for the node of an order to a machine. The machine's user name ends in the same text.
pub fn machine(name: &str, uid: &str) -> String {
    format!("{name}:{uid}")
}

/// An index into a list of the experiment's spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Entry {
    Faults(usize),
    Expect(usize),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Task {
    /// Without components, it means all.
    KillComponents {
        components: Vec<String>,
        allows_no_restart: bool,
    },
    PauseComponents {
        components: Vec<String>,
    },
    CheckStore {
        members: Vec<(String, String)>,
        seed: u32,
    },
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
    /// They are stored before the kill, which the executor may not survive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub doomed: Vec<Process>,
    /// By the names of the store's properties.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub findings: BTreeMap<String, Finding>,
}

/// A [`Check`], cut to fit into a status.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Finding {
    pub looked_at: usize,
    pub violations: Vec<String>,
    pub undecided: Vec<String>,
}

impl Finding {
    pub fn of(check: &Check) -> Self {
        let short = |text: &String| format!("{text:.VIOLATION_CHARS$}");
        Self {
            looked_at: check.looked_at,
            violations: check
                .violations
                .iter()
                .take(VIOLATIONS_PER_PROPERTY)
                .map(|violation| short(&violation.text))
                .collect(),
            undecided: check.undecided.iter().take(VIOLATIONS_PER_PROPERTY).map(short).collect(),
        }
    }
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_strike_of_a_newer_release_is_read_stopped_and_written_back_whole() {
        let spec = json!({
            "experiment": "e", "entry": { "faults": 0 }, "nodeName": "n", "pod": "p", "podUid": "u", "containers": [],
            "length": Duration::ZERO, "task": { "newer": {} }, "stop": true, "unknown": 1,
        });
        let json = json!({ "apiVersion": "v", "kind": "Strike", "metadata": {}, "spec": spec, "status": { "phase": "Newer" } });
        let strike = Strike::deserialize(&json).unwrap();
        assert!(strike.is_stopped() && strike.order().is_err() && strike.read_status().is_err());
        assert_eq!(json!(strike), json);
    }
}
