//! Plans the claims of one pod. A generated claim is found again by its owner and annotation, so a crash doubles none.

use balsa_controller_runtime::device::consumers;
use balsa_controller_runtime::object::{
    annotate, annotation, controller_reference, is_deleting, name_of, namespace_of, uid_of,
};
use balsa_controller_runtime::pod::{is_active, node_name};
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{OWNER, World, owned_by};
use balsa_controller_runtime::target::Target;
use k8s_openapi::api::core::v1::{Pod, PodResourceClaim, PodResourceClaimStatus};
use k8s_openapi::api::resource::v1::{ResourceClaim, ResourceClaimConsumerReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::json;

use super::wishes;

pub const POD_CLAIM_NAME: &str = "resource.kubernetes.io/pod-claim-name";
/// Leaves room for a dash and the random suffix in a name of 63 characters.
const PREFIX_CHARACTERS: usize = 57;

pub fn plan(world: &World, pod: &Pod) -> Vec<Action> {
    if !is_active(pod) {
        return Vec::new();
    }
    let namespace = namespace_of(&pod.metadata);
    let owned = world.resource_claims.by_index(OWNER, &owned_by(namespace, uid_of(&pod.metadata)));
    let mut actions = Vec::new();
    let before =
        pod.status.as_ref().and_then(|status| status.resource_claim_statuses.clone()).unwrap_or_default();
    let mut statuses = before.clone();
    for wish in wishes(pod) {
        let recorded =
            before.iter().find(|status| status.name == wish.name).map(|status| &status.resource_claim_name);
        let generated =
            owned.iter().find(|claim| annotation(&claim.metadata, POD_CLAIM_NAME) == Some(&wish.name));
        if let Some(name) = &wish.resource_claim_name {
            actions.extend(world.resource_claims.get(namespace, name).and_then(|claim| reserve(pod, &claim)));
        } else if let Some(claim) = owned.iter().find(|claim| recorded == Some(&claim.metadata.name)) {
            actions.extend(reserve(pod, claim));
        } else if let Some(claim) = generated {
            statuses.retain(|status| status.name != wish.name);
            statuses.push(PodResourceClaimStatus {
                name: wish.name.clone(),
                resource_claim_name: claim.metadata.name.clone(),
            });
        } else if recorded != Some(&None) {
            actions.extend(generate(world, pod, wish));
        }
    }
    if statuses != before {
        let patch = json!({ "status": { "resourceClaimStatuses": statuses } });
        actions.push(Action::Patch { target: Target::exactly(pod), subresource: "status", patch });
    }
    actions
}

fn generate(world: &World, pod: &Pod, wish: &PodResourceClaim) -> Vec<Action> {
    let warn = |problem: String| {
        let message = format!("PodResourceClaim {}: {problem}", wish.name);
        Action::note_once(world, pod, Severity::Warning, "FailedResourceClaimCreation", message)
    };
    let name = wish.resource_claim_template_name.as_deref().unwrap_or_default();
    let Some(template) = world.resource_claim_templates.get(namespace_of(&pod.metadata), name) else {
        return warn(format!("resource claim template \"{name}\" not found")).into_iter().collect();
    };
    let prefix: String =
        format!("{}-{}", name_of(&pod.metadata), wish.name).chars().take(PREFIX_CHARACTERS).collect();
    let wanted = template.spec.clone().unwrap_or_default();
    let ObjectMeta { labels, annotations, .. } = wanted.metadata.unwrap_or_default();
    let mut metadata = ObjectMeta {
        generate_name: Some(format!("{}-", prefix.trim_end_matches('.'))),
        namespace: pod.metadata.namespace.clone(),
        owner_references: Some(vec![controller_reference(pod)]),
        labels,
        annotations,
        ..ObjectMeta::default()
    };
    annotate(&mut metadata, POD_CLAIM_NAME, &wish.name);
    let create = Action::create(ResourceClaim { metadata, spec: wanted.spec, status: None });
    world.findings.create_failure(uid_of(&pod.metadata)).and_then(warn).into_iter().chain([create]).collect()
}

/// A pod that got its node without the scheduler has no reservation, and the kubelet waits for one.
fn reserve(pod: &Pod, claim: &ResourceClaim) -> Option<Action> {
    let (name, uid) = (name_of(&pod.metadata).to_owned(), uid_of(&pod.metadata).to_owned());
    if node_name(pod).is_empty()
        || is_deleting(&claim.metadata)
        || consumers(claim).iter().any(|consumer| consumer.uid == uid)
    {
        return None;
    }
    let mut claim = claim.clone();
    let status = claim.status.as_mut().filter(|status| status.allocation.is_some())?;
    let consumer = ResourceClaimConsumerReference { api_group: None, resource: "pods".to_owned(), name, uid };
    status.reserved_for.get_or_insert_default().push(consumer);
    Some(Action::update_status(claim))
}
