//! A claim for each volume of a pod, and who owns it.
//!
//! The retention policy is kept by owner references: a claim that goes with the set is the set's, one that goes with a removed pod
//! is the pod's, and the garbage collector does the rest. Claims of others are left alone.

use balsa_controller_runtime::object::{
    controller_reference, is_deleting, name_of, namespace_of, reference_to, uid_of,
};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Announce};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};

use super::identity::wanted;

/// `data-web-3`
pub fn claim_name(set: &StatefulSet, template: &PersistentVolumeClaim, ordinal: i32) -> String {
    format!("{}-{}-{ordinal}", name_of(&template.metadata), name_of(&set.metadata))
}

fn templates(set: &StatefulSet) -> impl Iterator<Item = &PersistentVolumeClaim> {
    set.spec.volume_claim_templates.iter().flatten()
}

/// What the claims of an ordinal allow.
pub enum Claims {
    /// They are there, or made by these actions.
    Ready(Vec<Action>),
    /// One of them is being deleted or is about to be, so a new pod must not use it.
    Leaving,
}

pub fn provide(world: &World, set: &StatefulSet, pod: Option<&Pod>, ordinal: i32) -> Claims {
    let namespace = namespace_of(&set.metadata);
    let mut missing = Vec::new();
    for template in templates(set) {
        let name = claim_name(set, template, ordinal);
        match world.volume_claims.get(namespace, &name) {
            Some(claim) if is_deleting(&claim.metadata) || is_stale(&claim, set, pod, ordinal) => {
                return Claims::Leaving;
            }
            Some(_) => {}
            None => missing.push(create(set, template, name, ordinal)),
        }
    }
    Claims::Ready(missing)
}

/// Whether an earlier pod or set of the same name owns the claim. The garbage collector will delete the claim, or remove
/// that reference if there are other owners.
fn is_stale(claim: &PersistentVolumeClaim, set: &StatefulSet, pod: Option<&Pod>, ordinal: i32) -> bool {
    let set_name = name_of(&set.metadata);
    claim.metadata.owner_references.iter().flatten().any(|owner| {
        match (owner.api_version.as_str(), owner.kind.as_str()) {
            ("v1", "Pod") => {
                owner.name == format!("{set_name}-{ordinal}")
                    && pod.is_none_or(|pod| owner.uid != uid_of(&pod.metadata))
            }
            ("apps/v1", "StatefulSet") => owner.name == set_name && owner.uid != uid_of(&set.metadata),
            _ => false,
        }
    })
}

fn create(set: &StatefulSet, template: &PersistentVolumeClaim, name: String, ordinal: i32) -> Action {
    let selector = set.spec.selector.match_labels.clone();
    let mut labels = template.metadata.labels.clone().unwrap_or_default();
    labels.extend(selector.into_iter().flatten());
    let (set_name, pod) = (name_of(&set.metadata), format!("{}-{ordinal}", name_of(&set.metadata)));
    let announce = Announce {
        regarding: reference_to(set),
        success: (
            "SuccessfulCreate",
            format!("create Claim {{}} Pod {pod} in StatefulSet {set_name} success"),
        ),
        failure: (
            "FailedCreate",
            format!("create Claim {name} for Pod {pod} in StatefulSet {set_name} failed error: "),
        ),
    };
    let object = PersistentVolumeClaim {
        metadata: ObjectMeta {
            name: Some(name),
            namespace: set.metadata.namespace.clone(),
            labels: Some(labels).filter(|labels| !labels.is_empty()),
            annotations: template.metadata.annotations.clone(),
            owner_references: Some(owners(set, None, true)).filter(|owners| !owners.is_empty()),
            ..ObjectMeta::default()
        },
        spec: template.spec.clone(),
        status: None,
    };
    Action::Create { object: Box::new(object), announce: Some(announce) }
}

/// Gives the claims of a pod the owners that the policy wants.
pub fn settle_owners(world: &World, set: &StatefulSet, pod: &Pod, ordinal: i32) -> Vec<Action> {
    let is_wanted = wanted(set).contains(&ordinal);
    let claims = templates(set).filter_map(|template| {
        world.volume_claims.get(namespace_of(&set.metadata), &claim_name(set, template, ordinal))
    });
    let settle = |claim: std::sync::Arc<PersistentVolumeClaim>| {
        let present = claim.metadata.owner_references.clone().unwrap_or_default();
        let ours =
            |owner: &OwnerReference| owner.uid == uid_of(&set.metadata) || owner.uid == uid_of(&pod.metadata);
        // Another controller, or one that only had the same name, has the word.
        let is_foreign = present.iter().any(|owner| {
            let had_the_name = (owner.kind == "StatefulSet" && owner.name == name_of(&set.metadata))
                || (owner.kind == "Pod" && owner.name == name_of(&pod.metadata));
            !ours(owner) && (had_the_name || owner.controller == Some(true))
        });
        if is_foreign || is_deleting(&claim.metadata) {
            return None;
        }
        let mut owners: Vec<_> = present.iter().filter(|owner| !ours(owner)).cloned().collect();
        owners.extend(self::owners(set, Some(pod), is_wanted));
        let is_same = owners.len() == present.len() && owners.iter().all(|owner| present.contains(owner));
        (!is_same).then(|| {
            let mut claim = (*claim).clone();
            claim.metadata.owner_references = Some(owners);
            Action::update(claim)
        })
    };
    claims.filter_map(settle).collect()
}

/// Who owns a claim, as the policy says: the set while its pod is wanted, the pod once it is not.
fn owners(set: &StatefulSet, pod: Option<&Pod>, is_wanted: bool) -> Vec<OwnerReference> {
    let policy = set.spec.persistent_volume_claim_retention_policy.as_ref();
    let deletes = |word: Option<&String>| word.is_some_and(|word| word == "Delete");
    let with_set = deletes(policy.and_then(|policy| policy.when_deleted.as_ref()));
    let with_pod = deletes(policy.and_then(|policy| policy.when_scaled.as_ref()));
    match pod {
        Some(pod) if with_pod && !is_wanted => vec![controller_reference(pod)],
        _ if with_set => vec![controller_reference(set)],
        _ => Vec::new(),
    }
}
