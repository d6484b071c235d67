//! podcertificaterequest-cleaner: deletes each request after 15 minutes. A kubelet that still waits then asks again (KEP-4317).

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{created_at, is_deleting, plus_seconds, time_until};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;

pub const CONTROLLER: Controller =
    Controller { name: "podcertificaterequest-cleaner-controller", workers: 1, keys: &keys, plan: &plan };

const KEPT_SECONDS: i64 = 15 * 60;

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::PodCertificateRequest(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(request) =
        world.pod_certificate_requests.find(key).filter(|request| !is_deleting(&request.metadata))
    else {
        return Vec::new();
    };
    match time_until(plus_seconds(created_at(&request.metadata), KEPT_SECONDS), now) {
        Some(after) => vec![Action::LookAgain { after }],
        None => vec![Action::delete(&*request)],
    }
}
