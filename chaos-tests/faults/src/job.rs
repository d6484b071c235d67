//! Describes a fault with its target. Only numbers and addresses reach a rule.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// It is stored as JSON, and a later release may have to undo it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// Tells this job's rules from those of others.
    pub id: u64,
    pub length: Duration,
    pub action: Action,
    pub network_namespace: PathBuf,
    pub has_ipv6: bool,
    /// The fault applies to their cgroups, and ends when the first of them does. There is at least one.
    pub processes: Vec<Process>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Process {
    pub pid: i32,
    /// Its cgroups, each with the controllers of its hierarchy. That of cgroup v2 has none.
    pub(crate) cgroups: Vec<(Vec<String>, PathBuf)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    Pause {},
    Network {
        traffic: Traffic,
        effect: Effect,
    },
    Cpu {
        workers: u32,
        load: f64,
    },
    Memory {
        bytes: u64,
    },
    /// `path` must be the root of a file system.
    Fill {
        path: PathBuf,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Traffic {
    pub incoming: bool,
    pub outgoing: bool,
    /// `None` means all peers. Loopback is never struck.
    pub peers: Option<Vec<IpNet>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Effect {
    /// `share` is between 0 and 1.
    Drop {
        share: f64,
    },
    Delay {
        latency: Duration,
        jitter: Duration,
    },
    Limit {
        bytes_per_second: u64,
    },
    /// Turns the responses for these names into SERVFAIL, or all if there are none. A name may end in `*`.
    FailDns {
        names: Vec<String>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Evidence {
    /// Zero means that the fault has struck nothing.
    pub count: u64,
    /// Names the unit of `count`, such as "packets dropped".
    pub unit: String,
}

impl Evidence {
    pub fn new(count: u64, unit: &str) -> Self {
        Self { count, unit: unit.to_owned() }
    }
}

/// A fault that is in force.
pub(crate) trait Held {
    /// Keeps the fault up for about this long.
    fn hold(&mut self, time: Duration) -> Result<()> {
        std::thread::sleep(time);
        Ok(())
    }

    fn evidence(&self) -> Result<Evidence>;

    /// Comes before the undo in an orderly end.
    fn release(&mut self) -> Result<()> {
        Ok(())
    }
}
