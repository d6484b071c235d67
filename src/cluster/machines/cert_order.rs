//! An order to renew or replace the certificates of a machine.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// A machine carries its order out again after a restart, so every task is idempotent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Order {
    /// Identifies the order too. A machine that was off, or a restored record, must not act on an old one.
    pub expires: Timestamp,
    pub task: Task,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// Shows that the machine is up and that its report is current.
    Report,
    Renew,
    /// The machine takes the present CAs, gets new keys and leaves, and restarts if it has to trust other CAs than before.
    /// A control plane copies them from the apiserver at `source`.
    Adopt {
        source: Option<String>,
    },
}
