//! What a plugin is. Each one owns its arguments, and the state that it prepares for one decision.
//!
//! The scheduler calls, in this order and without I/O:
//! 1. [`Plugin::prepare`], then [`Filter::check`] for nodes until enough have passed;
//! 2. if none passed, [`Filter::count_pod`] and `check` to try out preemption, and later [`Plugin::may_help`];
//! 3. otherwise [`Plugin::score`], [`Plugin::reserve`], and [`Plugin::pre_bind`] until the pod may be bound.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::task::Poll;
use std::time::Duration;

use balsa_proto::client::ObjectKey;

use super::snapshot::storage::Assumption;
use super::snapshot::{NodeInfo, PodFacts, Snapshot};

/// The highest score of one plugin, before its weight.
pub const BEST: i64 = 100;

pub trait Plugin: Send + Sync {
    fn prepare<'a>(&'a self, _pod: &'a PodFacts, _snapshot: &'a Snapshot) -> Prepared<'a> {
        Ok(None)
    }

    /// From 0 to [`BEST`] for each node, or `None` if the plugin likes them all the same.
    fn score(&self, _pod: &PodFacts, _nodes: &[&NodeInfo], _snapshot: &Snapshot) -> Option<Vec<i64>> {
        None
    }

    /// What must happen before the pod is bound to the chosen node.
    fn reserve(&self, _pod: &PodFacts, _node: &NodeInfo, _snapshot: &Snapshot) -> Option<Reservation> {
        None
    }

    /// Whether a reservation has come true. It is asked again when a claim of the pod, or its volume, changes.
    fn pre_bind(&self, _pod: &PodFacts, _node: &NodeInfo, _snapshot: &Snapshot) -> Poll<Result<(), String>> {
        Poll::Ready(Ok(()))
    }

    /// The kinds of events that [`Plugin::may_help`] is asked about.
    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node]
    }

    /// The queueing hint: whether a pod that this plugin rejected should try again. The snapshot has the change already.
    fn may_help(&self, _pod: &PodFacts, _event: Event<'_>, _snapshot: &Snapshot) -> bool {
        true
    }
}

/// A filter, or `None` if every node passes, or the reason why none can.
pub type Prepared<'a> = Result<Option<Box<dyn Filter + 'a>>, String>;

/// A plugin's state for one pod.
pub trait Filter: Send {
    fn check(&self, node: &NodeInfo) -> Verdict;

    /// The names of the only nodes that are worth a check.
    fn only_nodes(&self) -> Option<&BTreeSet<&str>> {
        None
    }

    /// Supposes that another pod is added to the node (`1`) or removed from it (`-1`). Only that node is checked until
    /// the change is undone.
    fn count_pod(&mut self, _other: &PodFacts, _node: &NodeInfo, _change: i64) {}
}

impl<F: Fn(&NodeInfo) -> Verdict + Send> Filter for F {
    fn check(&self, node: &NodeInfo) -> Verdict {
        self(node)
    }
}

pub type Verdict = Result<(), Rejection>;

pub struct Rejection {
    /// In the words of kube-scheduler.
    pub reasons: Vec<Cow<'static, str>>,
    /// Whether taking pods off the node could help.
    pub is_resolvable: bool,
}

pub struct Reservation {
    pub assumptions: Vec<Assumption>,
    pub timeout: Duration,
}

/// A change that may let a waiting pod fit. A placed pod that changes leaves in its old state and comes in its new one.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// A node came or changed; `None` if it went.
    Node(Option<&'a NodeInfo>),
    PodCame(&'a PodFacts),
    PodLeft(&'a PodFacts, Option<&'a NodeInfo>),
    /// The labels of a namespace changed.
    Namespace,
    /// An object of the storage changed. If it concerns only one claim, that is named.
    Storage(Option<&'a ObjectKey>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    Node,
    PodCame,
    PodLeft,
    Namespace,
    Storage,
}

impl Event<'_> {
    pub fn cause(self) -> Cause {
        match self {
            Event::Node(_) => Cause::Node,
            Event::PodCame(_) => Cause::PodCame,
            Event::PodLeft(..) => Cause::PodLeft,
            Event::Namespace => Cause::Namespace,
            Event::Storage(_) => Cause::Storage,
        }
    }

    /// False only if the event is about a claim that the pod does not use.
    pub fn concerns_claims_of(self, pod: &PodFacts) -> bool {
        let Event::Storage(Some(key)) = self else { return true };
        pod.claims.iter().any(|claim| claim.key == *key)
    }
}

/// A filter that needs to hear of no other pods.
pub fn filter<'a>(check: impl Fn(&NodeInfo) -> Verdict + Send + 'a) -> Prepared<'a> {
    Ok(Some(Box::new(check)))
}

/// Rejects the node unless `holds`, whatever pods would leave it.
pub fn require(holds: bool, reason: &'static str) -> Verdict {
    if holds { Ok(()) } else { Err(Rejection { reasons: vec![reason.into()], is_resolvable: false }) }
}

/// Rejects the node if there is a conflict with other pods, which preemption may end.
pub fn conflict(exists: bool, reason: &'static str) -> Verdict {
    if exists { Err(Rejection { reasons: vec![reason.into()], is_resolvable: true }) } else { Ok(()) }
}

/// Scales scores so that the highest becomes [`BEST`]. `None` if none is above zero.
pub fn scaled(scores: Vec<i64>) -> Option<Vec<i64>> {
    let highest = scores.iter().copied().max().filter(|highest| *highest > 0)?;
    Some(scores.into_iter().map(|score| BEST * score / highest).collect())
}
