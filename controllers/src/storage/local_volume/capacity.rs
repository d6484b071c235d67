//! Publishes a node's free room for each class, so that the scheduler avoids nodes where a claim would not fit.

use aws_lc_rs::digest::{SHA256, digest};
use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{annotate, meta_of, name_of};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{NODE, World};
use balsa_controller_runtime::volume::{CAPACITY_NAMESPACE, ON_NODE};
use balsa_machinery::Quantity as Amount;
use k8s_openapi::api::storage::v1::CSIStorageCapacity;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use super::PROVISIONER;
use super::pool::{HOSTNAME, Pool};

pub fn plan(world: &World, node: &str, pool: Option<&Pool>) -> Vec<Action> {
    let classes = world.storage_classes.list().into_iter().filter(|class| class.provisioner == PROVISIONER);
    let mut stale = world.storage_capacities.by_index(NODE, node);
    let mut actions = Vec::new();
    for wanted in classes.filter_map(|class| Some(capacity(node, pool?, name_of(&class.metadata)))) {
        let at = stale.iter().position(|old| old.metadata.name == wanted.metadata.name);
        match at.map(|at| stale.remove(at)) {
            None => actions.push(Action::create(wanted)),
            Some(old) if bytes(&old) == bytes(&wanted) => {}
            Some(old) => {
                actions.push(Action::update(CSIStorageCapacity { metadata: old.metadata.clone(), ..wanted }))
            }
        }
    }
    actions.extend(stale.iter().map(|old| Action::delete(&**old)));
    actions
}

fn bytes(capacity: &CSIStorageCapacity) -> Option<i64> {
    Some(Amount::parse(&capacity.capacity.as_ref()?.0).ok()?.value())
}

/// The name covers every field that is immutable.
fn capacity(node: &str, pool: &Pool, class: &str) -> CSIStorageCapacity {
    let hash = digest(&SHA256, format!("{node}/{}/{class}", pool.hostname).as_bytes());
    let hex: String = hash.as_ref()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    let mut metadata = meta_of(&ObjectKey::new(CAPACITY_NAMESPACE, format!("balsa-local-{hex}")));
    annotate(&mut metadata, ON_NODE, node);
    let match_labels = Some([(HOSTNAME.to_owned(), pool.hostname.clone())].into());
    CSIStorageCapacity {
        metadata,
        storage_class_name: class.to_owned(),
        node_topology: Some(LabelSelector { match_labels, match_expressions: None }),
        capacity: Some(Quantity(Amount::from_bytes(pool.free_bytes).to_string())),
        maximum_volume_size: None,
    }
}
