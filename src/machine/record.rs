//! The data that a machine and its cluster exchange.
//!
//! Programs of two versions share these types during an upgrade: a new field needs a default, and unknown fields are kept.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{Identity, Place};

/// The cluster's entry for one machine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub identity: Identity,
    pub place: Place,
    pub report: Report,
    pub orders: Orders,
    /// The record of a removed machine stays, so that the machine's certificates are refused.
    pub is_removed: bool,
    /// The resourceVersion that it was read at; 0 if it is not stored.
    #[serde(skip)]
    pub revision: u64,
}

impl Record {
    pub fn new(identity: Identity, place: Place) -> Self {
        let (report, orders) = (Report::default(), Orders::default());
        Self { identity, place, report, orders, is_removed: false, revision: 0 }
    }
}

/// A machine's statement about itself. Each change is a write to the store, so it holds no heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub upgrade: crate::upgrade::Progress,
    /// Empty until the machine has started once.
    pub version: String,
    /// One sentence with cause and remedy, by the name of the duty that found it.
    pub problems: BTreeMap<String, String>,
    pub certificates: crate::certs::Inventory,
    #[serde(flatten)]
    pub unknown: Map<String, Value>,
}

/// The administrator's requests to a machine.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Orders {
    pub upgrade: Option<crate::upgrade::Order>,
    pub certificates: Option<crate::certs::Order>,
    #[serde(flatten)]
    pub unknown: Map<String, Value>,
}

/// The cluster as one machine needs to know it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct View {
    /// The epoch of the control plane that answered.
    pub epoch: u64,
    /// URLs, in the order of the machines' names.
    pub apiservers: Vec<String>,
    /// URLs of the voters that serve clients. Empty for workers, and for a foreign store.
    pub store_endpoints: Vec<String>,
    pub orders: Orders,
}
