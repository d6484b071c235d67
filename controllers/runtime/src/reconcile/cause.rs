//! Names the object that a controller acts on, which the API server records with its writes (ADR 0045).
//!
//! It is read from the World and not from the event that queued the key, because events are merged, and timers and new leaders
//! have none. A controller that is not listed here plans for many objects at once, or acts because one is gone. It reports only its name.

use balsa_client::{Cause, ObjectKey, Resource};

use crate::object::revision_of;
use crate::pod::node_name;
use crate::reconcile::world::World;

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
        "namespace" | "serviceaccount" | "root-ca-certificate-publisher" => {
            revision(world.namespaces.find(key))
        }
        "endpoints" | "endpointslice" | "service-lb" | "node-load-balancer" => {
            revision(world.services.find(key))
        }
        "endpointslice-mirroring" => revision(world.endpoints.find(key)),
        "service-cidr" => revision(world.service_cidrs.find(key)),
        "disruption" => revision(world.disruption_budgets.find(key)),
        "resourcequota" => revision(world.resource_quotas.find(key)),
        "clusterrole-aggregation" => revision(world.cluster_roles.find(key)),
        name if name.starts_with("certificatesigningrequest-") => revision(world.signing_requests.find(key)),
        // A claim's key has a namespace, and a volume's has none.
        "persistentvolume-binder" => {
            revision(world.volume_claims.find(key)).or_else(|| revision(world.volumes.find(key)))
        }
        "persistentvolumeclaim-protection" | "persistentvolume-expander" => {
            revision(world.volume_claims.find(key))
        }
        "persistentvolume-protection" => revision(world.volumes.find(key)),
        "ephemeral-volume" | "device-taint-eviction" => revision(world.pods.find(key)),
        "node-lifecycle"
        | "node-ipam"
        | "ttl"
        | "cloud-node"
        | "cloud-node-lifecycle"
        | "pod-garbage-collector" => revision(world.nodes.find(key)),
        "taint-eviction" => {
            revision(world.pods.find(key).and_then(|pod| world.nodes.get("", node_name(&pod))))
        }
        "token-cleaner" | "legacy-serviceaccount-token-cleaner" => revision(world.secrets.find(key)),
        "serviceaccount-token" => revision(
            key.name.split_once('/').and_then(|(secret, _)| world.secrets.get(&key.namespace, secret)),
        ),
        "bootstrap-signer" => revision(world.config_maps.find(key)),
        "podcertificaterequest-cleaner" => revision(world.pod_certificate_requests.find(key)),
        "storageversion-garbage-collector" => revision(world.storage_versions.find(key)),
        "resourcepoolstatusrequest" => revision(world.pool_status_requests.find(key)),
        "validatingadmissionpolicy-status" => revision(world.admission_policies.find(key)),
        "volumeattributesclass-protection" => revision(world.attributes_classes.find(key)),
        "podgroup-protection" => revision(world.pod_groups.find(key)),
        "resourceclaim" => match key.name.split_once('/') {
            Some(("pod", name)) => revision(world.pods.get(&key.namespace, name)),
            claim => revision(claim.and_then(|(_, name)| world.resource_claims.get(&key.namespace, name))),
        },
        _ => None,
    };
    Cause { actor, revision }
}

fn revision(object: Option<std::sync::Arc<impl Resource>>) -> Option<u64> {
    object.map(|object| revision_of(object.metadata()))
}
