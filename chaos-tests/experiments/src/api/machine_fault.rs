//! The faults of machines and components. They have a `target`, as in the lab's scenarios.

use anyhow::{Result, ensure};
use balsa_faults::Effect;
use balsa_faults::shape::{ClosedPort, Shape, partition_effect};
use serde::Deserialize;
use serde_json::Value;

const COMPONENTS: [&str; 8] =
    ["store", "apiserver", "controllers", "cloud-controllers", "scheduler", "ingress", "nodeagent", "keeper"];
const OF_PODS: [&str; 10] =
    ["pods", "selector", "names", "count", "share", "containers", "from", "to", "peerCount", "addresses"];
const OF_MACHINES: [&str; 4] = ["target", "peers", "allowQuorumLoss", "allowNoRestart"];

pub struct MachineFault {
    pub harm: Harm,
    pub target: Vec<Term>,
    /// `None` means all other machines.
    pub peers: Option<Vec<Term>>,
    pub allows_quorum_loss: bool,
}

pub enum Harm {
    Network(Links),
    Kill { allows_no_restart: bool },
    Pause,
    MoveLeader,
    Silence,
}

pub struct Links {
    pub shape: Shape,
    pub is_peer_port: bool,
    pub effect: Effect,
}

/// One of the comma-separated parts of a target, such as `m1`, `leader/scheduler` or `zone=a`.
pub struct Term {
    pub machines: String,
    pub component: Option<String>,
}

impl MachineFault {
    pub fn is_meant(verb: &str, body: &Value) -> bool {
        matches!(verb, "moveLeader" | "silence") || OF_MACHINES.iter().any(|field| body.get(field).is_some())
    }

    /// `effect` is that of a network fault.
    pub fn parse(verb: &str, body: &Value, effect: Option<Effect>) -> Result<Self> {
        for field in OF_PODS {
            ensure!(body.get(field).is_none(), "`{field}` is for pods: machines take `target` and `peers`");
        }
        let harm = match (verb, effect) {
            (_, Some(effect)) => Harm::Network(Links::parse(verb, &body["shape"], effect)?),
            ("kill", _) => Harm::Kill { allows_no_restart: body["allowNoRestart"] == true },
            ("moveLeader", _) => Harm::MoveLeader,
            ("silence", _) => Harm::Silence,
            _ => Harm::Pause,
        };
        let usual = if matches!(harm, Harm::MoveLeader) { "follower" } else { "" };
        let target = terms(body["target"].as_str().unwrap_or(usual))?;
        let peers = body["peers"].as_str().map(terms).transpose()?;
        ensure!(
            matches!(harm, Harm::Kill { .. } | Harm::Pause)
                || target.iter().chain(peers.iter().flatten()).all(|term| term.component.is_none()),
            "{verb} strikes whole machines: leave out the component"
        );
        Ok(Self { harm, target, peers, allows_quorum_loss: body["allowQuorumLoss"] == true })
    }
}

impl Links {
    fn parse(verb: &str, shape: &Value, effect: Effect) -> Result<Self> {
        let (is_partition, port) = (verb == "partition", shape.as_str().and_then(ClosedPort::of_shape));
        ensure!(is_partition || port.is_none(), "the shape {shape} is only for a partition");
        let (usual, effect) =
            if is_partition { (Shape::Full, partition_effect(port)) } else { (Shape::OneWay, effect) };
        Ok(Self { shape: Option::deserialize(shape)?.unwrap_or(usual), is_peer_port: port.is_some(), effect })
    }
}

fn terms(written: &str) -> Result<Vec<Term>> {
    let term = |text: &str| {
        // The name of a label may have a slash too.
        let (machines, component) = text.rsplit_once('/').filter(|(_, last)| !last.contains('=')).unzip();
        ensure!(
            !machines.unwrap_or(text).is_empty(),
            "give a `target`, such as leader, worker, zone=a or a machine's name"
        );
        ensure!(
            component.is_none_or(|name| COMPONENTS.contains(&name)),
            "{text:?} names none of the components {}",
            COMPONENTS.join(", ")
        );
        Ok(Term { machines: machines.unwrap_or(text).to_owned(), component: component.map(str::to_owned) })
    };
    written.split(',').map(str::trim).map(term).collect()
}
