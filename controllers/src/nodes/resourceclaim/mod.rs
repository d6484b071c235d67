//! resourceclaim: creates a pod's claims from their templates, and frees the devices when the pod is done (KEP-4381).
//!
//! Keys are `pod/NAME` and `claim/NAME` in a namespace.

mod claim;
mod pod;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_key, name_of, namespace_of, uid_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{CONSUMER, Change, DEVICE_CLAIM, OWNER, World, owned_by};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodResourceClaim};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

pub const CONTROLLER: Controller =
    Controller { name: "resourceclaim-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let key = |kind: &str, meta: &ObjectMeta| {
        ObjectKey::new(namespace_of(meta), format!("{kind}/{}", name_of(meta)))
    };
    let pods_naming = |meta: &ObjectMeta| -> Vec<_> {
        world
            .pods
            .by_index(DEVICE_CLAIM, &ObjectKey::of_meta(meta).to_string())
            .iter()
            .map(|pod| key("pod", &pod.metadata))
            .collect()
    };
    match change {
        Change::Pod(delta) if !wishes(delta.latest()).is_empty() => {
            let pod = &delta.latest().metadata;
            let mut claims = world.resource_claims.by_index(OWNER, &owned_by(namespace_of(pod), uid_of(pod)));
            claims.extend(
                delta
                    .states()
                    .flat_map(|state| world.resource_claims.by_index(CONSUMER, uid_of(&state.metadata))),
            );
            claims.iter().map(|claim| key("claim", &claim.metadata)).chain([key("pod", pod)]).collect()
        }
        Change::ResourceClaim(delta) => {
            let claim = &delta.latest().metadata;
            let owner = controller_key::<Pod>(claim).and_then(|owner| world.pods.find(&owner));
            let pods = owner.map_or_else(|| pods_naming(claim), |pod| vec![key("pod", &pod.metadata)]);
            [pods, vec![key("claim", claim)]].concat()
        }
        Change::ResourceClaimTemplate(delta) => pods_naming(&delta.latest().metadata),
        _ => Vec::new(),
    }
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let actions = match key.name.split_once('/') {
        Some(("pod", name)) => world.pods.get(&key.namespace, name).map(|found| pod::plan(world, &found)),
        Some((_, name)) => world
            .resource_claims
            .get(&key.namespace, name)
            .and_then(|found| claim::plan(world, &found))
            .map(|step| vec![step]),
        None => None,
    };
    actions.unwrap_or_default()
}

/// The claims that the pod names, and those that were generated for it.
pub(crate) fn claim_names(pod: &Pod) -> impl Iterator<Item = &String> {
    let generated = pod.status.iter().flat_map(|status| status.resource_claim_statuses.iter().flatten());
    let extended = pod.status.as_ref().and_then(|status| status.extended_resource_claim_status.as_ref());
    let named = wishes(pod).iter().filter_map(|wish| wish.resource_claim_name.as_ref());
    named
        .chain(generated.filter_map(|status| status.resource_claim_name.as_ref()))
        .chain(extended.map(|status| &status.resource_claim_name))
}

fn wishes(pod: &Pod) -> &[PodResourceClaim] {
    pod.spec.as_ref().and_then(|spec| spec.resource_claims.as_deref()).unwrap_or_default()
}
