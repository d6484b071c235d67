//! Describes a fault with its target. Only numbers and addresses reach a rule.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
pub use balsa_base::client_faults::Evidence;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// They lie above the ports that Linux assigns by default.
pub const SPARED_CLIENT_PORTS: std::ops::Range<u16> = 62_000..64_000;

/// It is stored as JSON, and a later release may have to undo it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// Tells this job's rules from those of others.
    pub id: u64,
    pub length: Duration,
    pub action: Action,
    /// `None` means the machine's own.
    pub network_namespace: Option<PathBuf>,
    pub has_ipv6: bool,
    /// The fault applies to them or their cgroups, and ends when the first of them does. Only a machine's network fault has none.
    pub processes: Vec<Process>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Process {
    pub pid: i32,
    /// In clock ticks since the boot.
    #[serde(default)]
    pub(crate) started: u64,
    /// Its cgroups, each with the controllers of its hierarchy. That of cgroup v2 has none.
    pub(crate) cgroups: Vec<(Vec<String>, PathBuf)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    Pause {},
    Suspend {},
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

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Traffic {
    pub incoming: bool,
    pub outgoing: bool,
    /// `None` means all peers. Loopback is never struck.
    pub peers: Option<Vec<IpNet>>,
    /// If there are any, only packets from these hardware addresses are struck.
    pub senders: Vec<u64>,
    /// Only packets to this TCP port are struck.
    pub port: Option<u16>,
    /// Connections from [`SPARED_CLIENT_PORTS`] to these ports are not struck.
    pub spared: Vec<u16>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Effect {
    /// `share` is between 0 and 1.
    Drop {
        share: f64,
    },
    /// Resets incoming TCP connections.
    Refuse {},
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

/// Reads `20%` as 0.2. Without the sign, 1 could mean all or a hundredth.
pub fn percent(text: &str) -> Result<f64, String> {
    let number =
        text.trim().strip_suffix('%').and_then(|number| number.trim().replace(',', ".").parse::<f64>().ok());
    let share = number.filter(|number| (0.0..=100.0).contains(number)).map(|number| number / 100.0);
    share.ok_or_else(|| format!("{text:?} is not a share from 0% to 100%, with its percent sign"))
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
