//! Compares the mounts of pods that share a disk.

use std::collections::BTreeSet;

use balsa_client::ObjectKey;
use balsa_controller_runtime::metrics::Labels;
use balsa_controller_runtime::object::key_of;
use balsa_controller_runtime::pod::is_terminated;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use k8s_openapi::api::core::v1::Pod;

use super::disk;
use super::mounts::{Label, mounts};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Conflict {
    pod: ObjectKey,
    pub other_pod: ObjectKey,
    property: &'static str,
    /// The pod's value, and the other pod's.
    values: [String; 2],
}

pub fn conflicts(world: &World, pod: &Pod) -> BTreeSet<Conflict> {
    let key = key_of(&pod.metadata);
    let mut found = BTreeSet::new();
    for mount in mounts(world, pod) {
        let Some(ours) = &mount.label else { continue };
        let mut others = disk::users(world, &mount.disk);
        others.retain(|other| key_of(&other.metadata) != key && !is_terminated(other));
        for other in others {
            let shared = mounts(world, &other).into_iter().filter(|theirs| theirs.disk == mount.disk);
            for (property, values) in
                shared.filter_map(|theirs| theirs.label).flat_map(|theirs| differences(ours, &theirs))
            {
                found.insert(Conflict {
                    pod: key.clone(),
                    other_pod: key_of(&other.metadata),
                    property,
                    values,
                });
            }
        }
    }
    found
}

fn differences(ours: &Label, theirs: &Label) -> Vec<(&'static str, [String; 2])> {
    let texts =
        [ours, theirs].map(|label| if *label == Label::default() { String::new() } else { label.join(":") });
    let policies = texts.each_ref().map(|text| if text.is_empty() { "Recursive" } else { "MountOption" });
    let mut found = Vec::new();
    if policies[0] != policies[1] {
        found.push(("SELinuxChangePolicy", policies.map(str::to_owned)));
    }
    // The node fills an empty part with a default that may match. An empty level gets a random value, which never does.
    if ours[3] != theirs[3] || ours.iter().zip(theirs).any(|(a, b)| a != b && !a.is_empty() && !b.is_empty())
    {
        found.push(("SELinuxLabel", texts));
    }
    found
}

impl Conflict {
    /// The event reveals nothing about a pod in another namespace.
    pub fn note(&self, pod: &Pod) -> Action {
        let Self { property, values: [ours, theirs], other_pod, .. } = self;
        let other = if other_pod.namespace == self.pod.namespace {
            format!("pod {}, which has \"{theirs}\"", other_pod.name)
        } else {
            "a pod in another namespace".to_owned()
        };
        let message = format!(
            "{property} \"{ours}\" conflicts with {other}: on one node only one of them can use their shared volume"
        );
        Action::note(pod, Severity::Normal, &format!("{property}Conflict"), message)
    }

    pub fn labels(&self) -> Labels {
        vec![
            ("property", self.property.to_owned()),
            ("pod1_namespace", self.pod.namespace.clone()),
            ("pod1_name", self.pod.name.clone()),
            ("pod1_value", self.values[0].clone()),
            ("pod2_namespace", self.other_pod.namespace.clone()),
            ("pod2_name", self.other_pod.name.clone()),
            ("pod2_value", self.values[1].clone()),
        ]
    }
}
