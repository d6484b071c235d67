//! The faults of machines and components. They have a `target`, as in the lab's scenarios.

use anyhow::{Result, ensure};
use balsa_faults::link_shape::LinkShape;
use balsa_faults::{Action, Effect};

use super::spec::faults::Verb;
use super::spec::one_of::OneOf;
use super::strike::Task;

const COMPONENTS: [&str; 8] =
    ["store", "apiserver", "controllers", "cloud-controllers", "scheduler", "ingress", "nodeagent", "keeper"];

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
    pub shape: LinkShape,
    pub effect: Effect,
}

/// One of the comma-separated parts of a target, such as `m1`, `leader/scheduler` or `zone=a`.
pub struct Term {
    pub machines: String,
    pub component: Option<String>,
}

impl MachineFault {
    pub fn is_meant(verb: &Verb) -> bool {
        matches!(verb, Verb::MoveLeader(_) | Verb::Silence(_) | Verb::Kill { allow_no_restart: Some(_), .. })
            || verb
                .machines()
                .is_some_and(|given| given.chosen.target.is_some() || given.allow_quorum_loss.is_some())
            || verb.links().is_some_and(|links| links.peers.is_some())
    }

    /// `task` is the one that the verb would have in a pod.
    pub fn parse(OneOf { name, value: verb }: &OneOf<Verb>, task: Option<Task>) -> Result<Self> {
        let named = verb.machines().and_then(|machines| machines.chosen.target.as_deref());
        let (harm, target) = match (verb, task) {
            (_, Some(Task::Hold(Action::Network { effect, .. }))) => {
                (Harm::Network(Links::parse(verb, effect)?), named)
            }
            (Verb::Kill { allow_no_restart, .. }, _) => {
                (Harm::Kill { allows_no_restart: *allow_no_restart == Some(true) }, named)
            }
            (Verb::MoveLeader(chosen), _) => {
                (Harm::MoveLeader, chosen.target.as_deref().or(Some("follower")))
            }
            (Verb::Silence(chosen), _) => (Harm::Silence, chosen.target.as_deref()),
            _ => (Harm::Pause, named),
        };
        let target = terms(target.unwrap_or_default())?;
        let peers = verb.links().and_then(|links| links.peers.as_deref()).map(terms).transpose()?;
        ensure!(
            matches!(harm, Harm::Kill { .. } | Harm::Pause)
                || target.iter().chain(peers.iter().flatten()).all(|term| term.component.is_none()),
            "{name} strikes whole machines: leave out the component"
        );
        let allows_quorum_loss =
            verb.machines().is_some_and(|machines| machines.allow_quorum_loss == Some(true));
        Ok(Self { harm, target, peers, allows_quorum_loss })
    }
}

impl Links {
    fn parse(verb: &Verb, effect: Effect) -> Result<Self> {
        let is_partition = matches!(verb, Verb::Partition { .. });
        let usual = if is_partition { LinkShape::Full } else { LinkShape::OneWay };
        let shape = verb.links().and_then(|links| links.shape).unwrap_or(usual);
        ensure!(is_partition || !shape.is_peer_port(), "a shape that closes a port is only for a partition");
        Ok(Self { shape, effect: if is_partition { shape.partition_effect() } else { effect } })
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
