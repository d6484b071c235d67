//! Planted bugs, which prove that the properties can fail. They replace a function of a controller or bend the model of the
//! API, so the product has no switch for them.

use std::time::Duration;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::target::Deletion;
use clap::ValueEnum;
use jiff::Timestamp;
use serde_json::json;

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub enum Sabotage {
    /// A node gets a pod CIDR without a check that it is free
    NetworkReused,
    /// A pod whose name is taken is created under another name
    PodRenamed,
    /// A Job whose name is taken is created under another name
    JobRenamed,
    /// The status of a Job is acknowledged but not stored
    StatusLost,
    /// A claim binds a volume without reserving it
    VolumeUnreserved,
    /// An object is garbage-collected as soon as one of its owners is gone
    OwnerOverlooked,
    /// The Job controller misses watch events
    ChangesLost,
    /// A controller keeps writing timestamps into its objects
    Restless,
}

impl Sabotage {
    pub fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    pub fn noticed_by(self) -> &'static str {
        match self {
            Self::NetworkReused => "addresses_unique",
            Self::PodRenamed => "one_pod_of_an_ordinal",
            Self::JobRenamed => "one_job_of_a_time",
            Self::StatusLost => "completions_exact",
            Self::VolumeUnreserved => "volumes_bound_once",
            Self::OwnerOverlooked => "owned_objects_kept",
            Self::ChangesLost => "desired_state",
            Self::Restless => "quiet_at_fixpoint",
        }
    }

    pub(super) fn renames(self, kind: &str) -> bool {
        matches!((self, kind), (Self::PodRenamed, "Pod") | (Self::JobRenamed, "Job"))
    }

    pub(super) fn plant(self, mut controller: Controller) -> Controller {
        match (self, controller.name) {
            (Self::NetworkReused, "node-ipam-controller") => controller.plan = &reuse_network,
            (Self::VolumeUnreserved, "persistentvolume-binder-controller") => controller.plan = &take_volume,
            (Self::OwnerOverlooked, "garbage-collector-controller") => controller.plan = &collect_early,
            (Self::ChangesLost, "job-controller") => controller.keys = &|_, _| Vec::new(),
            (Self::Restless, "persistentvolume-binder-controller") => controller.plan = &stamp,
            _ => {}
        }
        controller
    }
}

fn reuse_network(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let patch = json!({ "spec": { "podCIDR": "10.244.0.0/24", "podCIDRs": ["10.244.0.0/24"] } });
    Vec::from_iter(world.nodes.find(key).map(|node| Action::patch(&*node, patch)))
}

fn take_volume(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let patch = json!({ "spec": { "volumeName": "volume0" } });
    Vec::from_iter(world.volume_claims.find(key).map(|claim| Action::patch(&*claim, patch)))
}

fn collect_early(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let vertex = world.graph.vertex(&key.name);
    let doomed =
        vertex.filter(|vertex| vertex.owners.iter().any(|owner| world.graph.vertex(&owner.uid).is_none()));
    Vec::from_iter(doomed.map(|vertex| Action::Delete {
        target: vertex.target(),
        options: Deletion::default(),
        announce: None,
    }))
}

fn stamp(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(volume) = world.volumes.find(key).filter(|_| key.name == "volume0") else { return Vec::new() };
    let patch = json!({ "metadata": { "annotations": { "minute": (now.as_second() / 60).to_string() } } });
    vec![Action::patch(&*volume, patch), Action::LookAgain { after: Duration::from_secs(60) }]
}
