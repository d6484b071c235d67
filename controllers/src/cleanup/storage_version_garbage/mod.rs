//! storageversion-garbage-collector: removes an API server from every StorageVersion when its identity lease is gone (KEP-2339).

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{api_time, is_deleting, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::apiserverinternal::v1alpha1::{StorageVersion, StorageVersionCondition};
use k8s_openapi::api::coordination::v1::Lease;

pub const CONTROLLER: Controller =
    Controller { name: "storageversion-garbage-collector-controller", workers: 1, keys: &keys, plan: &plan };

const ALL_EQUAL: &str = "AllEncodingVersionsEqual";

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::StorageVersion(delta) => vec![delta.key()],
        Change::Lease(delta)
            if delta.new.is_none() && namespace_of(&delta.latest().metadata) == "kube-system" =>
        {
            world.storage_versions.keys()
        }
        _ => Vec::new(),
    }
}

/// Removes one server; the write brings the key back for the next.
fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(version) = world.storage_versions.find(key).filter(|version| !is_deleting(&version.metadata))
    else {
        return Vec::new();
    };
    let servers = version.status.iter().flat_map(|status| status.storage_versions.iter().flatten());
    let mut leases = servers.map(|server| ObjectKey::new("kube-system", &server.api_server_id));
    let Some(lease) = leases.find(|lease| world.leases.find(lease).is_none()) else { return Vec::new() };
    let then = vec![remove_server((*version).clone(), &lease.name, now)];
    vec![Action::ask(IfGone { target: Target::named::<Lease>(lease, ""), then })]
}

fn remove_server(mut version: StorageVersion, id: &str, now: Timestamp) -> Action {
    let status = version.status.get_or_insert_default();
    let servers = status.storage_versions.get_or_insert_default();
    servers.retain(|server| server.api_server_id != id);
    let Some(first) = servers.first().map(|server| &server.encoding_version) else {
        return Action::delete_exactly(&version);
    };
    // A removal can end a disagreement, but cannot begin one.
    if status.common_encoding_version.is_none()
        && servers.iter().all(|server| server.encoding_version == *first)
    {
        status.common_encoding_version = Some(first.clone());
        let conditions = status.conditions.get_or_insert_default();
        conditions.retain(|condition| condition.type_ != ALL_EQUAL);
        conditions.push(StorageVersionCondition {
            type_: ALL_EQUAL.to_owned(),
            status: "True".to_owned(),
            reason: "CommonEncodingVersionSet".to_owned(),
            message: format!("all API servers write {first}"),
            last_transition_time: Some(api_time(now)),
            observed_generation: version.metadata.generation,
        });
    }
    Action::update_status(version)
}
