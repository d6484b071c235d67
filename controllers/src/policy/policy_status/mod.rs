//! validatingadmissionpolicy-status: warns in a policy's status of expressions that do not fit the kinds that it matches.
//!
//! Each generation is checked once, against the server's OpenAPI v3 schemas. Warnings never affect admission. Source: KEP-3488.

mod check;
mod schema;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;

pub const CONTROLLER: Controller =
    Controller { name: "validatingadmissionpolicy-status-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::ValidatingAdmissionPolicy(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(policy) = world.admission_policies.find(key) else { return Vec::new() };
    if policy.status.as_ref().and_then(|status| status.observed_generation) >= policy.metadata.generation {
        return Vec::new();
    }
    vec![Action::ask(check::TypeCheck(policy))]
}
