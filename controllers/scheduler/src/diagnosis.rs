//! Collects the reasons why nodes were rejected, in kube-scheduler's words.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::facts::NodeInfo;
use crate::plugin::{Plugin, Rejection};

#[derive(Default)]
pub struct Diagnosis<'a> {
    /// The number of nodes for each reason.
    reasons: BTreeMap<Cow<'static, str>, usize>,
    /// A reason that holds whatever the node.
    pub refusal: Option<String>,
    pub rejecters: Vec<Arc<dyn Plugin>>,
    /// The nodes on which preemption could help.
    pub resolvable: Vec<&'a NodeInfo>,
}

impl<'a> Diagnosis<'a> {
    pub fn record(&mut self, node: &'a NodeInfo, rejection: Rejection) {
        if rejection.is_resolvable {
            self.resolvable.push(node);
        }
        self.count(rejection.reason, 1);
        rejection.further_reasons.into_iter().for_each(|reason| self.count(reason, 1));
    }

    pub fn count(&mut self, reason: impl Into<Cow<'static, str>>, nodes: usize) {
        if nodes > 0 {
            *self.reasons.entry(reason.into()).or_default() += nodes;
        }
    }

    pub fn blame(&mut self, plugin: &Arc<dyn Plugin>) {
        if !self.rejecters.iter().any(|known| Arc::ptr_eq(known, plugin)) {
            self.rejecters.push(plugin.clone());
        }
    }

    pub fn message(&self, nodes: usize) -> String {
        let mut reasons: Vec<_> =
            self.reasons.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
        reasons.sort();
        format!(
            "0/{nodes} nodes are available: {}.",
            self.refusal.clone().unwrap_or_else(|| reasons.join(", "))
        )
    }
}
