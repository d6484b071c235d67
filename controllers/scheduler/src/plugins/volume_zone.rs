//! VolumeZone: a volume that has zone or region labels is used only by nodes there.

use balsa_controller_runtime::object::label;

use crate::facts::PodFacts;
use crate::plugin::{Cause, Event, Plugin, Prepared, filter, require};
use crate::snapshot::Snapshot;

const ZONE: &str = "topology.kubernetes.io/zone";
const REGION: &str = "topology.kubernetes.io/region";
/// Each label with its present name.
const LABELS: [(&str, &str); 4] = [
    (ZONE, ZONE),
    (REGION, REGION),
    ("failure-domain.beta.kubernetes.io/zone", ZONE),
    ("failure-domain.beta.kubernetes.io/region", REGION),
];

#[derive(Default)]
pub struct VolumeZone;

impl Plugin for VolumeZone {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let storage = &snapshot.storage;
        let mut demands = Vec::new();
        for volume in pod.claims.iter().filter_map(|used| storage.volume_of(storage.claims.get(&used.key)?)) {
            demands
                .extend(LABELS.iter().filter_map(|names| Some((names, label(&volume.metadata, names.0)?))));
        }
        if demands.is_empty() {
            return Ok(None);
        }
        filter(move |node| {
            let has_no_zone = LABELS.iter().all(|(name, _)| node.label(name).is_none());
            let is_there = demands.iter().all(|((name, present_name), places)| {
                let own = node.label(name).or_else(|| node.label(present_name));
                places.split("__").any(|place| Some(place) == own)
            });
            require(has_no_zone || is_there, "node(s) had no available volume zone")
        })
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::Storage]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        event.concerns_claims_of(pod)
    }
}
