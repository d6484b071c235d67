//! resourcepoolstatusrequest: answers a request once with the device counts of a driver's pools, and deletes it later (KEP-5677).

mod count;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{created_at, is_deleting, plus_seconds, time_until};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use k8s_openapi::api::resource::v1alpha3::{ResourcePoolStatusRequest, ResourcePoolStatusRequestStatus};

use crate::condition;

pub const CONTROLLER: Controller =
    Controller { name: "resourcepoolstatusrequest-controller", workers: 1, keys: &keys, plan: &plan };

const ANSWER_KEPT_SECONDS: i64 = 3600;
/// A driver gets this long to publish the missing slices of a pool, since an answer cannot be corrected.
const INCOMPLETE_WAIT_SECONDS: i64 = 5;
const DEFAULT_LIMIT: usize = 100;

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::ResourcePoolStatusRequest(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(request) =
        world.pool_status_requests.find(key).filter(|request| !is_deleting(&request.metadata))
    else {
        return Vec::new();
    };
    let Some(status) = &request.status else { return vec![answer(world, &request, now)] };
    let result = ["Complete", "Failed"].iter().find_map(|type_| condition::find(&status.conditions, type_));
    let answered_at = result.map_or(created_at(&request.metadata), |result| result.last_transition_time.0);
    match time_until(plus_seconds(answered_at, ANSWER_KEPT_SECONDS), now) {
        Some(after) => vec![Action::LookAgain { after }],
        None => vec![Action::delete(&*request)],
    }
}

fn answer(world: &World, request: &ResourcePoolStatusRequest, now: Timestamp) -> Action {
    let mut pools = count::pools(world, &request.spec);
    let pool_count = pools.len() as i32;
    pools.truncate(request.spec.limit.and_then(|limit| limit.try_into().ok()).unwrap_or(DEFAULT_LIMIT));
    let incomplete = pools.iter().filter(|pool| pool.validation_error.is_some()).count();
    let patience = time_until(plus_seconds(created_at(&request.metadata), INCOMPLETE_WAIT_SECONDS), now);
    if let Some(after) = patience.filter(|_| incomplete > 0) {
        return Action::LookAgain { after };
    }
    let message = format!("{} of {pool_count} pools listed, {incomplete} incomplete", pools.len());
    let complete =
        condition::new(&request.metadata, ["Complete", "True", "CalculationComplete", &message], now);
    let status =
        ResourcePoolStatusRequestStatus { conditions: Some(vec![complete]), pool_count, pools: Some(pools) };
    Action::update_status(ResourcePoolStatusRequest { status: Some(status), ..request.clone() })
}
