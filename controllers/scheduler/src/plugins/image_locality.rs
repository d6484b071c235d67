//! ImageLocality: images that are on the node already need no download.

use crate::facts::{NodeInfo, PodFacts};
use crate::plugin::{BEST, Plugin};
use crate::snapshot::{NodeCounts, Snapshot};

/// Fewer bytes than the first score nothing; the second, for each image, scores the most.
const LEAST_BYTES: i64 = 23 << 20;
const MOST_BYTES: i64 = 1000 << 20;

#[derive(Default)]
pub struct ImageLocality;

impl Plugin for ImageLocality {
    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], snapshot: &Snapshot) -> Option<Vec<i64>> {
        let mounted = pod
            .spec()
            .volumes
            .iter()
            .flatten()
            .filter_map(|volume| volume.image.as_ref()?.reference.as_deref());
        let images = pod.containers().filter_map(|container| container.image.as_deref()).chain(mounted);
        let holders: Vec<_> = images
            .map(|image| snapshot.images.get(&tagged(image)).map(NodeCounts::iter).unwrap_or_default())
            .collect();
        if holders.iter().all(|nodes| nodes.len() == 0) {
            return None;
        }
        let most = MOST_BYTES * holders.len() as i64;
        let mut present = vec![0.0; snapshot.id_bound()];
        for nodes in holders {
            // An image that few nodes have counts for less, or all its pods would crowd on them.
            let share = nodes.len() as f64 / snapshot.node_count() as f64;
            nodes.for_each(|(node, bytes)| present[*node] += *bytes as f64 * share);
        }
        let bytes = nodes.iter().map(|node| (present[node.id] as i64).clamp(LEAST_BYTES, most));
        Some(bytes.map(|bytes| BEST * (bytes - LEAST_BYTES) / (most - LEAST_BYTES)).collect())
    }
}

/// The name with its tag, as nodes list it.
fn tagged(image: &str) -> String {
    let last = image.rsplit('/').next().unwrap_or(image);
    if last.contains(':') { image.to_owned() } else { format!("{image}:latest") }
}
