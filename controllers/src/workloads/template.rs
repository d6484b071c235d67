//! A pod from a pod template, as every workload controller makes it.

use balsa_client::Resource;
use balsa_controller_runtime::object::{controller_reference, name_of, reference_to};
use balsa_controller_runtime::reconcile::world::action::{Action, Announce};
use balsa_controller_runtime::target::{Deletion, Target};
use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

/// A pod owned by `owner`, to be named by the apiserver.
pub fn pod_from<O: Resource>(owner: &O, template: &PodTemplateSpec) -> Pod {
    let source = template.metadata.clone().unwrap_or_default();
    Pod {
        metadata: ObjectMeta {
            generate_name: Some(generate_name(name_of(owner.metadata()), "-")),
            namespace: owner.metadata().namespace.clone(),
            labels: source.labels,
            annotations: source.annotations,
            finalizers: source.finalizers,
            owner_references: Some(vec![controller_reference(owner)]),
            ..ObjectMeta::default()
        },
        spec: template.spec.clone(),
        status: None,
    }
}

/// The owner's name, shortened as the apiserver would, so that `end` and five random characters fit into 63.
pub fn generate_name(owner: &str, end: &str) -> String {
    let longest = (63 - 5_usize).saturating_sub(end.len());
    format!("{}{end}", owner.get(..longest).unwrap_or(owner))
}

pub fn create_pod<O: Resource>(owner: &O, pod: Pod) -> Action {
    let announce = Announce {
        regarding: reference_to(owner),
        success: ("SuccessfulCreate", "Created pod: ".to_owned()),
        failure: ("FailedCreate", "Error creating: ".to_owned()),
    };
    Action::Create { object: Box::new(pod), announce: Some(announce) }
}

pub fn delete_pod<O: Resource>(owner: &O, pod: &Pod) -> Action {
    let announce = Announce {
        regarding: reference_to(owner),
        success: ("SuccessfulDelete", "Deleted pod: ".to_owned()),
        failure: ("FailedDelete", "Error deleting: ".to_owned()),
    };
    Action::Delete { target: Target::of(pod), options: Deletion::default(), announce: Some(announce) }
}
