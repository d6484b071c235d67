//! NodeResourcesFit: the requests of all pods stay within what the node can give; the score follows how full it gets.

use std::borrow::Cow;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;

use super::Built;
use super::shape::Shape;
use crate::facts::{NodeInfo, PodFacts};
use crate::parse::{decode, ensure};
use crate::plugin::{BEST, Cause, Event, Plugin, Prepared, Rejection, Verdict, filter};
use crate::resources::{CPU, MEMORY, Resources, is_extended};
use crate::snapshot::Snapshot;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct NodeResourcesFit {
    ignored_resources: Vec<String>,
    ignored_resource_groups: Vec<String>,
    scoring_strategy: Strategy,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct Strategy {
    r#type: Scoring,
    resources: Vec<Weighted>,
    requested_to_capacity_ratio: Ratio,
}

#[derive(Default, Deserialize, PartialEq)]
enum Scoring {
    #[default]
    LeastAllocated,
    MostAllocated,
    RequestedToCapacityRatio,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Weighted {
    name: String,
    /// Zero stands for 1.
    #[serde(default)]
    pub weight: u8,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Ratio {
    shape: Shape,
}

/// A request that the filter checks.
struct Wanted<'a> {
    name: &'a str,
    amount: i64,
    complaint: Cow<'static, str>,
    /// DynamicResources serves the request on nodes whose status does not offer the resource.
    has_device_class: bool,
}

/// A resource that counts for a score.
pub struct Scored<'a> {
    pub name: &'a str,
    pub wanted: i64,
    weight: i64,
}

pub fn build(args: Value) -> Built {
    let plugin: NodeResourcesFit = decode(args)?;
    let strategy = &plugin.scoring_strategy;
    let shape = &strategy.requested_to_capacity_ratio.shape;
    ensure(
        plugin.ignored_resource_groups.iter().all(|group| !group.contains('/')),
        "ignoredResourceGroups: name only the part before the slash",
    )?;
    ensure(
        strategy.resources.iter().all(|resource| resource.weight <= 100),
        "scoringStrategy.resources: a weight must be from 1 to 100",
    )?;
    ensure(
        shape.is_empty() != (strategy.r#type == Scoring::RequestedToCapacityRatio),
        "scoringStrategy: the type RequestedToCapacityRatio needs a shape, and no other type takes one",
    )?;
    shape.check().map_err(|why| format!("scoringStrategy: {why}"))?;
    Ok(Arc::new(plugin))
}

/// The configured resources, or CPU and memory. A device that the pod does not ask for is left out.
pub fn scored<'a>(configured: &'a [Weighted], requests: &Resources) -> Vec<Scored<'a>> {
    let defaults = [(CPU, 1), (MEMORY, 1)].into_iter().filter(|_| configured.is_empty());
    let all =
        configured.iter().map(|resource| (resource.name.as_str(), resource.weight.max(1))).chain(defaults);
    let all = all.map(|(name, weight)| Scored { name, weight: weight.into(), wanted: requests.get(name) });
    all.filter(|resource| resource.wanted > 0 || matches!(resource.name, CPU | MEMORY | "ephemeral-storage"))
        .collect()
}

impl Plugin for NodeResourcesFit {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let wanted = self.wanted(pod, snapshot);
        filter(move |node| fits(&wanted, node))
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], _: &Snapshot) -> Option<Vec<i64>> {
        let resources = scored(&self.scoring_strategy.resources, &pod.compared);
        Some(nodes.iter().map(|node| self.scoring_strategy.score(&resources, node)).collect())
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodLeft, Cause::DeviceClass]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, snapshot: &Snapshot) -> bool {
        if let Event::DeviceClass = event {
            return self.wanted(pod, snapshot).iter().any(|wanted| wanted.has_device_class);
        }
        let (Event::Node(Some(node)) | Event::PodLeft(_, Some(node))) = event else { return false };
        let may_preempt =
            |rejection: Rejection| rejection.is_resolvable && !node.pods_below(pod.priority).is_empty();
        fits(&self.wanted(pod, snapshot), node).err().is_none_or(may_preempt)
    }
}

impl NodeResourcesFit {
    fn wanted<'a>(&self, pod: &'a PodFacts, snapshot: &Snapshot) -> Vec<Wanted<'a>> {
        let is_ignored = |name: &str| {
            self.ignored_resources.iter().any(|ignored| ignored == name)
                || self.ignored_resource_groups.iter().any(|group| name.split('/').next() == Some(group))
        };
        let checked = pod.requests.iter().filter(|(name, _)| !(is_extended(name) && is_ignored(name)));
        let wanted = checked.map(|(name, amount)| Wanted {
            name,
            amount,
            complaint: insufficient(name),
            has_device_class: snapshot.devices.class_of_resource(name).is_some(),
        });
        wanted.collect()
    }
}

fn fits(wanted: &[Wanted<'_>], node: &NodeInfo) -> Verdict {
    let mut reason = (node.pods.len() >= node.pods_max).then_some(Cow::Borrowed("Too many pods"));
    let (mut further_reasons, mut is_resolvable) = (Vec::new(), true);
    for Wanted { name, amount, complaint, has_device_class } in wanted {
        let total = node.allocatable.get(name);
        if *amount > total - node.requested.get(name) && (total > 0 || !has_device_class) {
            is_resolvable &= *amount <= total;
            further_reasons.extend(reason.replace(complaint.clone()));
        }
    }
    reason.map_or(Ok(()), |reason| Err(Rejection { reason, further_reasons, is_resolvable }))
}

/// In a full cluster the text is copied for every node, so the usual ones are borrowed.
fn insufficient(name: &str) -> Cow<'static, str> {
    match name {
        CPU => "Insufficient cpu".into(),
        MEMORY => "Insufficient memory".into(),
        _ => format!("Insufficient {name}").into(),
    }
}

impl Strategy {
    fn score(&self, resources: &[Scored<'_>], node: &NodeInfo) -> i64 {
        let (mut sum, mut weights) = (0, 0);
        for resource in resources {
            let total = node.allocatable.get(resource.name);
            if total == 0 {
                continue;
            }
            let used = (node.compared.get(resource.name) + resource.wanted).min(total);
            let score = match self.r#type {
                Scoring::LeastAllocated => (total - used) * BEST / total,
                Scoring::MostAllocated => used * BEST / total,
                Scoring::RequestedToCapacityRatio => {
                    match self.requested_to_capacity_ratio.shape.at(used * 100 / total) {
                        // As in stock, such a resource does not lower the mean.
                        0 => continue,
                        score => score,
                    }
                }
            };
            sum += score * resource.weight;
            weights += resource.weight;
        }
        sum / weights.max(1)
    }
}
