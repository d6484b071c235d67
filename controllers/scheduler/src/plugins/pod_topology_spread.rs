//! PodTopologySpread: the domains of a topology key differ by at most `maxSkew` in the pods that a constraint selects.
//!
//! A pod without constraints gets those of its profile, over the pods that share its controller and services.

use std::collections::HashSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::TopologySpreadConstraint as Constraint;
use serde::Deserialize;
use serde_json::Value;

use super::{Built, node_affinity, taint_toleration};
use crate::facts::{Footprint, NodeId, NodeInfo, PodFacts};
use crate::parse::{decode, ensure, strict};
use crate::plugin::{BEST, Cause, Event, Filter, Plugin, Prepared, Verdict, conflict, require};
use crate::selector::{Rule, Selector};
use crate::snapshot::{DomainCounts, NodeSet, Snapshot};

const HARD: &str = "DoNotSchedule";
const SOFT: &str = "ScheduleAnyway";
/// Topology keys and their `maxSkew`.
const SYSTEM_DEFAULTS: [(&str, i32); 2] = [("kubernetes.io/hostname", 3), ("topology.kubernetes.io/zone", 5)];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct PodTopologySpread {
    #[serde(deserialize_with = "strict")]
    default_constraints: Vec<Constraint>,
    defaulting_type: Defaulting,
}

#[derive(Default, Deserialize, PartialEq)]
enum Defaulting {
    #[default]
    System,
    List,
}

/// One constraint, with the selected pods of each domain.
struct Spread<'a> {
    constraint: &'a Constraint,
    selector: Selector,
    /// A node counts if it is in all of these.
    scopes: Vec<Arc<NodeSet>>,
    counts: DomainCounts,
}

struct State<'a> {
    pod: &'a PodFacts,
    limits: Vec<Limit<'a>>,
}

struct Limit<'a> {
    spread: Spread<'a>,
    /// How many pods a domain may be ahead before this pod comes.
    lead_max: i64,
    /// Count and number of the two emptiest domains. Preemption changes only the domain under test, so one of them is
    /// always the emptiest of the others.
    emptiest: [(i64, Option<usize>); 2],
}

pub fn build(args: Value) -> Built {
    let mut plugin: PodTopologySpread = decode(args)?;
    if plugin.defaulting_type == Defaulting::System {
        ensure(plugin.default_constraints.is_empty(), "defaultConstraints needs defaultingType: List")?;
        plugin.default_constraints.extend(SYSTEM_DEFAULTS.map(|(key, max_skew)| Constraint {
            topology_key: key.to_owned(),
            max_skew,
            when_unsatisfiable: SOFT.to_owned(),
            ..Constraint::default()
        }));
    }
    let mut seen = HashSet::new();
    for constraint in &plugin.default_constraints {
        let (key, when) = (&constraint.topology_key, constraint.when_unsatisfiable.as_str());
        ensure(
            constraint.max_skew > 0 && !key.is_empty(),
            "a constraint needs a topologyKey and a maxSkew above 0",
        )?;
        ensure(matches!(when, HARD | SOFT), format!("whenUnsatisfiable must be {HARD} or {SOFT}"))?;
        ensure(constraint.label_selector.is_none(), "leave out labelSelector: it is derived for each pod")?;
        ensure(seen.insert((key, when)), format!("the constraint {key}, {when} is listed twice"))?;
    }
    Ok(Arc::new(plugin))
}

impl Plugin for PodTopologySpread {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let limits: Vec<_> = self
            .spreads(pod, HARD, snapshot)
            .into_iter()
            .map(|spread| Limit::new(spread, pod, snapshot))
            .collect();
        if limits.is_empty() { Ok(None) } else { Ok(Some(Box::new(State { pod, limits }))) }
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], snapshot: &Snapshot) -> Option<Vec<i64>> {
        let spreads = self.spreads(pod, SOFT, snapshot);
        if spreads.is_empty() {
            return None;
        }
        let needs_all_keys = self.needs_all_keys(pod);
        let is_rated =
            |node: NodeId| !needs_all_keys || spreads.iter().all(|spread| spread.counts.at(node).is_some());
        let rated = || nodes.iter().map(|node| node.id).filter(|node| is_rated(*node));
        let weights: Vec<f64> = spreads.iter().map(|spread| spread.weight(rated())).collect();
        let crowding = |node: NodeId| {
            let parts = spreads.iter().zip(&weights).filter_map(|(spread, weight)| {
                Some(spread.counts.at(node)? as f64 * weight + f64::from(spread.constraint.max_skew) - 1.0)
            });
            parts.sum::<f64>().round() as i64
        };
        let crowds: Vec<_> = nodes.iter().map(|node| is_rated(node.id).then(|| crowding(node.id))).collect();
        let (least, most) = (*crowds.iter().flatten().min()?, *crowds.iter().flatten().max()?);
        let score = |crowd: i64| if most == 0 { BEST } else { BEST * (most + least - crowd) / most };
        Some(crowds.into_iter().map(|crowd| crowd.map_or(0, score)).collect())
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodCame, Cause::PodLeft]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, snapshot: &Snapshot) -> bool {
        let (Event::PodCame(other) | Event::PodLeft(other, _)) = event else { return true };
        other.key.namespace == pod.key.namespace
            && self
                .constraints(pod, HARD, snapshot)
                .iter()
                .any(|(_, selector)| selector.matches(other.labels()))
    }
}

impl PodTopologySpread {
    fn constraints<'a>(
        &'a self,
        pod: &'a PodFacts,
        when: &str,
        snapshot: &Snapshot,
    ) -> Vec<(&'a Constraint, Selector)> {
        let own = own_constraints(pod);
        let all = own.unwrap_or(&self.default_constraints).iter();
        let selected =
            all.filter(|constraint| constraint.when_unsatisfiable == when).filter_map(|constraint| {
                let selector = match own {
                    Some(_) => Selector::new(constraint.label_selector.as_ref()),
                    None => {
                        Some(snapshot.workloads.siblings_of(pod)).filter(|siblings| !siblings.is_empty())?
                    }
                };
                Some((
                    constraint,
                    selector.with_keys(constraint.match_label_keys.as_deref(), Rule::In, pod.labels()),
                ))
            });
        selected.collect()
    }

    fn spreads<'a>(&'a self, pod: &'a PodFacts, when: &str, snapshot: &Snapshot) -> Vec<Spread<'a>> {
        let constraints = self.constraints(pod, when, snapshot);
        let keys: Vec<_> = constraints.iter().map(|(constraint, _)| &constraint.topology_key).collect();
        let labelled = (keys.len() > 1 && self.needs_all_keys(pod)).then(|| {
            snapshot.nodes_where(&format!("keys {keys:?}"), |node| {
                keys.iter().all(|key| node.label(key).is_some())
            })
        });
        let spreads = constraints.into_iter().map(|(constraint, selector)| {
            let mut scopes = policies(constraint, pod, snapshot);
            scopes.extend(labelled.clone());
            let mut spread = Spread {
                constraint,
                selector,
                scopes,
                counts: snapshot.domain_counts(&constraint.topology_key),
            };
            for (cohort, pods) in snapshot.pods.select(Some(&pod.key.namespace), &spread.selector) {
                if !cohort.is_deleting {
                    pods.iter().for_each(|(node, count)| spread.add(*node, *count));
                }
            }
            spread
        });
        spreads.collect()
    }

    /// The system's defaults spread over hosts also where nodes have no zone.
    fn needs_all_keys(&self, pod: &PodFacts) -> bool {
        own_constraints(pod).is_some() || self.defaulting_type == Defaulting::List
    }
}

impl Spread<'_> {
    fn covers(&self, node: NodeId) -> bool {
        self.scopes.iter().all(|scope| scope.contains(node))
    }

    /// As in stock, an empty selector counts no pods.
    fn add(&mut self, node: NodeId, pods: i64) {
        if self.covers(node) && !self.selector.is_empty() {
            self.counts.add(node, pods);
        }
    }

    /// The domains of these nodes, each once.
    fn domains(&self, nodes: impl Iterator<Item = NodeId>) -> impl Iterator<Item = usize> {
        let all = self.counts.by_domain.len();
        let mut seen = vec![false; all];
        nodes
            .filter_map(|node| self.counts.domain_of(node))
            .filter(move |domain| !std::mem::replace(&mut seen[*domain], true))
            .take(all)
    }

    /// A pod weighs more under a key with many domains, where counts are small.
    fn weight(&self, nodes: impl Iterator<Item = NodeId>) -> f64 {
        (self.domains(nodes).count() as f64 + 2.0).ln()
    }
}

impl<'a> Limit<'a> {
    fn new(spread: Spread<'a>, pod: &PodFacts, snapshot: &Snapshot) -> Self {
        let mut emptiest = [(i64::MAX, None); 2];
        let mut domains = 0;
        for domain in spread.domains((0..snapshot.id_bound()).filter(|node| spread.covers(*node))) {
            domains += 1;
            let count = spread.counts.by_domain[domain];
            if count < emptiest[1].0 {
                emptiest[1] = (count, Some(domain));
                emptiest.sort_unstable();
            }
        }
        if domains < spread.constraint.min_domains.unwrap_or(1) {
            emptiest[0] = (0, None);
        }
        let lead_max =
            i64::from(spread.constraint.max_skew) - i64::from(spread.selector.matches(pod.labels()));
        Self { spread, lead_max, emptiest }
    }
}

impl Filter for State<'_> {
    fn check(&self, node: &NodeInfo) -> Verdict {
        for Limit { spread, lead_max, emptiest: [first, second] } in &self.limits {
            let domain = spread.counts.domain_of(node.id);
            require(
                domain.is_some(),
                "node(s) didn't match pod topology spread constraints (missing required label)",
            )?;
            let elsewhere = if first.1 == domain { second.0 } else { first.0 };
            let lead = spread.counts.at(node.id).unwrap_or(0) - elsewhere;
            conflict(lead > *lead_max, "node(s) didn't match pod topology spread constraints")?;
        }
        Ok(())
    }

    fn count_pod(&mut self, other: &Footprint, node: &NodeInfo, change: i64) {
        if other.key.namespace != self.pod.key.namespace || other.is_deleting() {
            return;
        }
        for limit in self.limits.iter_mut().filter(|limit| limit.spread.selector.matches(other.labels())) {
            limit.spread.add(node.id, change);
        }
    }
}

fn own_constraints(pod: &PodFacts) -> Option<&Vec<Constraint>> {
    pod.spec().topology_spread_constraints.as_ref().filter(|constraints| !constraints.is_empty())
}

/// The nodes that `nodeAffinityPolicy` and `nodeTaintsPolicy` let count.
fn policies(constraint: &Constraint, pod: &PodFacts, snapshot: &Snapshot) -> Vec<Arc<NodeSet>> {
    let mut scopes = Vec::new();
    if constraint.node_affinity_policy.as_deref() != Some("Ignore") {
        scopes.extend(node_affinity::admitted(pod, snapshot));
    }
    if constraint.node_taints_policy.as_deref() == Some("Honor") {
        let identity = format!("tolerations {:?}", pod.tolerations());
        scopes.push(snapshot.nodes_where(&identity, |node| taint_toleration::admits(pod, node)));
    }
    scopes
}
