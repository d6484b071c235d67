//! Names the object that a controller acts on, which the API server records with its writes (ADR 0045).
//!
//! It is read from the World and not from the event that queued the key, because events are merged, and timers and new leaders
//! have none. A controller that is not listed here reports only its name.

use balsa_client::{Cause, ObjectKey, Resource};

use crate::object::revision_of;
use crate::pod::node_name;
use crate::world::World;

pub(crate) fn of(actor: &'static str, world: &World, key: &ObjectKey) -> Cause {
    let revision = match actor.trim_end_matches("-controller") {
        "deployment" => revision(world.deployments.find(key)),
        "replicaset" => revision(world.replica_sets.find(key)),
        "replicationcontroller" => revision(world.replication_controllers.find(key)),
        "statefulset" => revision(world.stateful_sets.find(key)),
        "daemonset" => revision(world.daemon_sets.find(key)),
        "job" | "ttl-after-finished" => revision(world.jobs.find(key)),
        "cronjob" => revision(world.cron_jobs.find(key)),
        "horizontal-pod-autoscaler" => revision(world.autoscalers.find(key)),
        "namespace" => revision(world.namespaces.find(key)),
        "ephemeral-volume" => revision(world.pods.find(key)),
        "node-lifecycle" => revision(world.nodes.find(key)),
        "taint-eviction" => {
            revision(world.pods.find(key).and_then(|pod| world.nodes.get("", node_name(&pod))))
        }
        _ => None,
    };
    Cause { actor, revision }
}

fn revision(object: Option<std::sync::Arc<impl Resource>>) -> Option<u64> {
    object.map(|object| revision_of(object.metadata()))
}
