//! The fields of an entry of `spec.expect`.

use schemars_derive::JsonSchema;
use serde::Deserialize;

use super::faults::Labels;
use crate::api::units::{Share, Span};

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Check {
    /// A GET succeeds.
    Http {
        /// Certificates are not verified, and redirects are not followed.
        url: String,
        /// Default: any from 200 to 399.
        #[schemars(range(min = 100, max = 599))]
        status: Option<u16>,
        /// Text that the body must have.
        contains: Option<String>,
        #[serde(flatten)]
        probing: Probing,
        #[serde(flatten)]
        limits: Limits,
    },
    /// A connection opens.
    Tcp {
        /// HOST:PORT.
        address: String,
        #[serde(flatten)]
        probing: Probing,
        #[serde(flatten)]
        limits: Limits,
    },
    /// A name has an address.
    Dns {
        /// Such as db.
        name: String,
        #[serde(flatten)]
        probing: Probing,
        #[serde(flatten)]
        limits: Limits,
    },
    /// A command exits with 0.
    Command {
        /// The program and its arguments.
        run: Vec<String>,
        /// Default: the first.
        container: Option<String>,
        #[serde(flatten)]
        probing: Probing,
        #[serde(flatten)]
        limits: Limits,
    },
    /// A query returns at least one series.
    Prometheus {
        /// Such as http://prometheus.monitoring:9090.
        url: String,
        /// Such as sum(up) >= 2.
        query: String,
        #[serde(flatten)]
        probing: Probing,
        #[serde(flatten)]
        limits: Limits,
    },
    /// An object has a condition.
    Condition {
        /// The plural with its group, such as deployments.apps.
        resource: String,
        /// An object of this namespace.
        name: String,
        /// Such as Available.
        r#type: String,
        /// Default: True.
        status: Option<String>,
        #[serde(flatten)]
        limits: Limits,
    },
    /// All pods of a workload are ready again.
    Recovers {
        /// Such as statefulset/db.
        workload: String,
        /// The time since the end of the last fault.
        within: Span,
    },
    /// The store keeps all its guarantees to the lab's workloads.
    #[schemars(extend("x-namespaced" = null))]
    StoreConsistency(StoreLimit),
    /// The store keeps all its guarantees to the lab's workloads.
    #[schemars(extend("x-namespaced" = null))]
    #[serde(rename = "store-consistency")]
    StoreConsistencyWithDash(StoreLimit),
}

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Probing {
    /// The labels of the pod that probes. A pod that no fault selects is preferred.
    pub from: Option<Labels>,
    /// Default: 1s.
    pub every: Option<Span>,
    /// A slower probe has failed. Default: 1s.
    pub timeout: Option<Span>,
}

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    /// The share that must succeed. Default: 100%, unless longestGap is given.
    pub succeeds: Option<Share>,
    /// How long it may fail without a break.
    pub longest_gap: Option<Span>,
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoreLimit {
    /// How long it may acknowledge no write. Default: no limit.
    pub longest_gap: Option<Span>,
}
