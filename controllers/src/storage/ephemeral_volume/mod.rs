//! ephemeral-volume: creates the claim `<pod>-<volume>` for each generic ephemeral volume. The pod owns it (KEP-1698).

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{
    controller_reference, is_controlled_by, is_deleting, key_of, meta_of, uid_of,
};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{CLAIM, Change, World};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PersistentVolumeClaimTemplate, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

pub const CONTROLLER: Controller =
    Controller { name: "ephemeral-volume-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Pod(delta) if templates(delta.latest()).next().is_some() => {
            vec![delta.key()]
        }
        Change::PersistentVolumeClaim(delta) if delta.new.is_none() => {
            let pods = world.pods.by_index(CLAIM, &delta.key().to_string());
            pods.iter().map(|pod| key_of(&pod.metadata)).collect()
        }
        _ => Vec::new(),
    }
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(pod) = world.pods.find(key).filter(|pod| !is_deleting(&pod.metadata)) else { return Vec::new() };
    let mut actions = Vec::new();
    for (volume, template) in templates(&pod) {
        let claim = ObjectKey::new(&key.namespace, format!("{}-{volume}", key.name));
        let warn = |problem: String| {
            Action::note_once(
                world,
                &*pod,
                Severity::Warning,
                "FailedBinding",
                format!("ephemeral volume {volume}: {problem}"),
            )
        };
        match world.volume_claims.find(&claim) {
            Some(found) if is_controlled_by(&found.metadata, &pod.metadata) => {}
            Some(_) => {
                actions.extend(warn(format!("PVC {claim} was not created for pod {key} (pod is not owner)")))
            }
            None => {
                actions.extend(world.findings.create_failure(uid_of(&pod.metadata)).and_then(warn));
                actions.push(create(&pod, &claim, template));
            }
        }
    }
    actions
}

fn templates(pod: &Pod) -> impl Iterator<Item = (&String, &PersistentVolumeClaimTemplate)> {
    let volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    volumes
        .filter_map(|volume| Some((&volume.name, volume.ephemeral.as_ref()?.volume_claim_template.as_ref()?)))
}

fn create(pod: &Pod, key: &ObjectKey, template: &PersistentVolumeClaimTemplate) -> Action {
    let ObjectMeta { labels, annotations, .. } = template.metadata.clone().unwrap_or_default();
    let metadata = ObjectMeta {
        labels,
        annotations,
        owner_references: Some(vec![controller_reference(pod)]),
        ..meta_of(key)
    };
    Action::create(PersistentVolumeClaim { metadata, spec: Some(template.spec.clone()), status: None })
}
