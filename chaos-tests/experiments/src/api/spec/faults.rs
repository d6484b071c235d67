//! The fields of an entry of `spec.faults`.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroU64, NonZeroUsize};

use balsa_base::client_faults::ClientEffect;
use balsa_faults::link_shape::LinkShape;
use schemars::{Schema, SchemaGenerator, json_schema};
use schemars_derive::JsonSchema;
use serde::Deserialize;

use super::one_of::OneOf;
use crate::api::units::{Bytes, BytesPerSecond, Range, Share, Span};

pub type Labels = BTreeMap<String, String>;

const SHAPES: [&str; 7] = ["full", "one_way", "deaf", "ring", "bridge", "port_refused", "port_dropped"];
const CLIENT_EFFECTS: [&str; 10] = [
    "stalledWatch",
    "staleList",
    "staleCache",
    "unreachable",
    "gone",
    "conflict",
    "tooManyRequests",
    "slow",
    "lostAnswer",
    "kill",
];

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultEntry {
    /// The time since the start. Default: 0s.
    pub at: Option<Span>,
    /// How long the fault lasts.
    pub r#for: Option<Span>,
    #[serde(flatten)]
    pub verb: OneOf<Verb>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Verb {
    /// Sends SIGKILL.
    Kill {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        containers: Containers,
        #[serde(flatten)]
        machines: Machines,
        /// Kills Balsa also where systemd does not run it.
        #[schemars(extend("x-namespaced" = null))]
        allow_no_restart: Option<bool>,
    },
    /// Deletes pods.
    Delete {
        #[serde(flatten)]
        pods: Pods,
        /// Default: 0s.
        grace_period: Option<Span>,
    },
    /// Freezes processes.
    Pause {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        containers: Containers,
        #[serde(flatten)]
        machines: Machines,
    },
    /// Drops all packets.
    Partition {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        peers: Peers,
        #[serde(flatten)]
        machines: Machines,
        #[serde(flatten)]
        links: Links,
    },
    /// Drops some packets.
    Loss {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        peers: Peers,
        #[serde(flatten)]
        machines: Machines,
        #[serde(flatten)]
        links: Links,
        /// The share to drop, such as 20%.
        packets: Option<Share>,
    },
    /// Delays packets.
    Delay {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        peers: Peers,
        #[serde(flatten)]
        machines: Machines,
        #[serde(flatten)]
        links: Links,
        /// Such as 200ms.
        latency: Option<Span>,
        /// Each packet's delay varies by up to this.
        jitter: Option<Span>,
    },
    /// Limits the rate of packets.
    Bandwidth {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        peers: Peers,
        #[schemars(schema_with = "pod_shape")]
        shape: Option<LinkShape>,
        /// Such as 1Mbit/s or 100kB/s.
        rate: Option<BytesPerSecond>,
    },
    /// Answers DNS queries with SERVFAIL.
    DnsFailure {
        #[serde(flatten)]
        pods: Pods,
        /// Full names, which may end in *. Default: all.
        #[serde(default)]
        domains: Vec<String>,
    },
    /// Strikes one client of the API.
    Api(ApiFault),
    /// Uses CPU in a container.
    Cpu {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        containers: Containers,
        /// Threads. Default: 1.
        workers: Option<NonZeroU32>,
        /// Each thread's share of a core. Default: 100%.
        load: Option<Share>,
    },
    /// Uses memory in a container.
    Memory {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        containers: Containers,
        /// Such as 256Mi.
        size: Option<Bytes>,
    },
    /// Fills a volume that has its own file system.
    FullVolume {
        #[serde(flatten)]
        pods: Pods,
        #[serde(flatten)]
        containers: Containers,
        /// The volume's mountPath.
        path: Option<String>,
    },
    /// Makes the target the store's leader. Default: a follower.
    #[schemars(extend("x-namespaced" = null))]
    MoveLeader(Target),
    /// Keeps a node from reaching the API, while its pods run on.
    #[schemars(extend("x-namespaced" = null))]
    Silence(Target),
}

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Pods {
    /// The labels of the pods to strike. {} means all.
    pub pods: Option<Labels>,
    /// A label selector, as for kubectl -l.
    pub selector: Option<String>,
    /// The names of the pods to strike.
    pub names: Option<Vec<String>>,
    /// Strike this many of the selected pods. Default: all.
    pub count: Option<NonZeroUsize>,
    /// Strike this share of the selected pods, rounded up, such as 50%.
    pub share: Option<Share>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Containers {
    /// Default: all for kill and pause, and otherwise the first.
    pub containers: Option<Vec<String>>,
}

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Peers {
    /// The labels of the pods at the other end. Default: all traffic.
    pub from: Option<Labels>,
    /// Another name for from.
    pub to: Option<Labels>,
    /// Choose this many of those pods. Default: all.
    pub peer_count: Option<NonZeroUsize>,
    /// IP addresses or CIDRs at the other end.
    pub addresses: Option<Vec<Range>>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Target {
    /// Machines: names, a label of nodes such as zone=a, or one, leader, follower, minority, majority, worker, apiserver or all. For kill and pause, add a component as in m1/nodeagent.
    #[schemars(extend("x-namespaced" = null))]
    pub target: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Machines {
    #[serde(flatten)]
    pub chosen: Target,
    /// The fault may cost the store its majority.
    #[schemars(extend("x-namespaced" = null))]
    pub allow_quorum_loss: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Links {
    /// The machines at the other end, written like target. Default: all others.
    #[schemars(extend("x-namespaced" = null))]
    pub peers: Option<String>,
    /// The links and directions to strike; pods take the first three. Default: full for a partition, and otherwise one_way.
    #[schemars(with = "String", extend("enum" = SHAPES, "x-namespaced" = pod_shape(generator)))]
    pub shape: Option<LinkShape>,
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApiFault {
    /// A name in this namespace.
    pub service_account: Option<String>,
    /// Any user's name, in place of serviceAccount.
    pub user: Option<String>,
    /// What happens to its requests.
    #[schemars(with = "String", extend("enum" = CLIENT_EFFECTS))]
    pub effect: ClientEffect,
    /// Plurals such as pods or deployments.apps. Default: all but leases and events.
    #[serde(default)]
    pub resources: Vec<String>,
    /// The first request to strike, counted from 1 by each API server.
    pub nth: Option<NonZeroU64>,
    /// How many to strike. Default: one with nth, and otherwise all.
    pub times: Option<NonZeroU64>,
    /// For slow.
    pub latency: Option<Span>,
    /// Spares its requests in other namespaces.
    pub in_namespace: Option<String>,
    /// For kill: the names of the client's pods.
    pub names: Option<Vec<String>>,
    /// For kill: the labels of the client's pods.
    pub pods: Option<Labels>,
}

impl Verb {
    pub fn links(&self) -> Option<&Links> {
        let (Self::Partition { links, .. } | Self::Loss { links, .. } | Self::Delay { links, .. }) = self
        else {
            return None;
        };
        Some(links)
    }

    /// Only the verbs that strike either pods or machines have these fields.
    pub fn machines(&self) -> Option<&Machines> {
        let (Self::Kill { machines, .. }
        | Self::Pause { machines, .. }
        | Self::Partition { machines, .. }
        | Self::Loss { machines, .. }
        | Self::Delay { machines, .. }) = self
        else {
            return None;
        };
        Some(machines)
    }
}

fn pod_shape(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "string",
        "enum": SHAPES[..3],
        "description": "Strikes both directions, outgoing packets, or incoming ones. Default: full for a partition, and otherwise one_way.",
    })
}
