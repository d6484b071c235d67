//! Defines the interface of plugins.
//!
//! Each one owns its arguments, and the state that it prepares for one decision.
//!
//! The scheduler calls, in this order and without I/O:
//! 1. [`Plugin::prepare`], then [`Filter::check`] for nodes until enough have passed;
//! 2. if none passed, [`Filter::post_filter`], [`Filter::count_pod`] and `check` to try out preemption, later [`Plugin::may_help`];
//! 3. otherwise [`Plugin::score`], [`Plugin::reserve`], and [`Plugin::pre_bind`] until the pod may be bound.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

use balsa_client::ObjectKey;

use crate::devices::Grant;
use crate::facts::{Footprint, NodeInfo, PodFacts};
use crate::snapshot::{Assumption, Snapshot};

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

    /// The writes that must precede the pod's binding to the chosen node.
    fn reserve(
        &self,
        _pod: &PodFacts,
        _node: &NodeInfo,
        _snapshot: &Snapshot,
    ) -> Result<Vec<Assumption>, String> {
        Ok(Vec::new())
    }

    /// `None` if the pod may be bound now. It is asked again when a claim of the pod, or its volume, changes.
    fn pre_bind(
        &self,
        _pod: &PodFacts,
        _node: &NodeInfo,
        _snapshot: &Snapshot,
    ) -> Result<Option<Wait>, String> {
        Ok(None)
    }

    /// Whether the plugin calls [`NodeInfo::whole`].
    fn reads_whole_nodes(&self) -> bool {
        false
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
    fn count_pod(&mut self, _other: &Footprint, _node: &NodeInfo, _change: i64) {}

    /// An error that a check has met, and that ends the attempt.
    fn error(&self) -> Option<String> {
        None
    }

    /// Words for the message of a pod that fits nowhere, and a resource claim whose release may help it.
    fn post_filter(&self) -> Option<(&'static str, Option<Grant>)> {
        None
    }
}

impl<F: Fn(&NodeInfo) -> Verdict + Send> Filter for F {
    fn check(&self, node: &NodeInfo) -> Verdict {
        self(node)
    }
}

pub type Verdict = Result<(), Rejection>;

pub struct Rejection {
    /// In the words of kube-scheduler.
    pub reason: Cow<'static, str>,
    /// These stand apart, so that the usual rejection allocates nothing.
    pub further_reasons: Vec<Cow<'static, str>>,
    /// Whether taking pods off the node could help.
    pub is_resolvable: bool,
}

pub struct Wait {
    /// It counts from the decision.
    pub timeout: Duration,
    /// The error when the time is over.
    pub overdue: &'static str,
}

/// A change that may let a waiting pod fit. A placed pod that changes leaves in its old state and comes in its new one.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// A node came or changed; `None` if it went.
    Node(Option<&'a NodeInfo>),
    PodCame(&'a Footprint),
    PodLeft(&'a Footprint, Option<&'a NodeInfo>),
    /// The labels of a namespace changed.
    Namespace,
    /// An object of the storage changed. If it concerns only one claim, that is named.
    Storage(Option<&'a ObjectKey>),
    /// The named resource claim changed; `None` if devices may have become available.
    Devices(Option<&'a ObjectKey>),
    DeviceClass,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    Node,
    PodCame,
    PodLeft,
    Namespace,
    Storage,
    Devices,
    DeviceClass,
}

impl Rejection {
    /// A rejection that no preemption can end.
    pub fn lasting(reason: impl Into<Cow<'static, str>>) -> Self {
        Self { reason: reason.into(), further_reasons: Vec::new(), is_resolvable: false }
    }
}

impl Event<'_> {
    pub fn cause(self) -> Cause {
        match self {
            Event::Node(_) => Cause::Node,
            Event::PodCame(_) => Cause::PodCame,
            Event::PodLeft(..) => Cause::PodLeft,
            Event::Namespace => Cause::Namespace,
            Event::Storage(_) => Cause::Storage,
            Event::Devices(_) => Cause::Devices,
            Event::DeviceClass => Cause::DeviceClass,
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
#[inline]
pub fn require(holds: bool, reason: &'static str) -> Verdict {
    if holds { Ok(()) } else { Err(Rejection::lasting(reason)) }
}

/// Rejects the node if there is a conflict with other pods, which preemption may end.
#[inline]
pub fn conflict(exists: bool, reason: &'static str) -> Verdict {
    if exists { Err(Rejection { is_resolvable: true, ..Rejection::lasting(reason) }) } else { Ok(()) }
}

/// Scales scores so that the highest becomes [`BEST`]. `None` if none is above zero.
pub fn scaled(scores: Vec<i64>) -> Option<Vec<i64>> {
    let highest = scores.iter().copied().max().filter(|highest| *highest > 0)?;
    Some(scores.into_iter().map(|score| BEST * score / highest).collect())
}
