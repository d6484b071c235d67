//! NodeResourcesBalancedAllocation: prefers nodes where the pod evens out the used shares of the resources.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;

use super::Built;
use super::node_resources_fit::{Weighted, scored};
use crate::facts::{NodeInfo, PodFacts};
use crate::parse::{decode, ensure};
use crate::plugin::{BEST, Plugin};
use crate::snapshot::Snapshot;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct BalancedAllocation {
    resources: Vec<Weighted>,
}

pub fn build(args: Value) -> Built {
    let plugin: BalancedAllocation = decode(args)?;
    ensure(plugin.resources.iter().all(|resource| resource.weight <= 1), "resources: a weight must be 1")?;
    Ok(Arc::new(plugin))
}

impl Plugin for BalancedAllocation {
    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], _: &Snapshot) -> Option<Vec<i64>> {
        let resources = scored(&self.resources, &pod.requests);
        if resources.iter().all(|resource| resource.wanted == 0) {
            return None;
        }
        let (mut before, mut after) = (Vec::new(), Vec::new());
        let scores = nodes.iter().map(|node| {
            before.clear();
            after.clear();
            for resource in &resources {
                let (used, total) = (node.requested.get(resource.name), node.allocatable.get(resource.name));
                if total > 0 {
                    before.push(used.min(total) as f64 / total as f64);
                    after.push((used + resource.wanted).min(total) as f64 / total as f64);
                }
            }
            // The gain lies within ±50, and maps to 50 to 100.
            (3 * BEST / 2 + balance(&after) - balance(&before)) / 2
        });
        Some(scores.collect())
    }
}

/// [`BEST`] less the standard deviation of the shares in percent.
fn balance(shares: &[f64]) -> i64 {
    let deviation = match shares {
        [] | [_] => 0.0,
        [a, b] => (a - b).abs() / 2.0,
        _ => {
            let count = shares.len() as f64;
            let mean = shares.iter().sum::<f64>() / count;
            (shares.iter().map(|share| (share - mean).powi(2)).sum::<f64>() / count).sqrt()
        }
    };
    ((1.0 - deviation) * BEST as f64) as i64
}
