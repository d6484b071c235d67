//! Deletes a request an hour after it was issued or rejected, or after a day without an outcome.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{created_at, is_deleting, plus_seconds, time_until};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use jiff::Timestamp;

use super::{condition, is_open};

const DECIDED_SECONDS: i64 = 3600;
const OPEN_SECONDS: i64 = 24 * 3600;

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(csr) = world.signing_requests.find(key).filter(|csr| !is_deleting(&csr.metadata)) else {
        return Vec::new();
    };
    let decided = ["Denied", "Failed", "Approved"]
        .iter()
        .find_map(|type_| condition(&csr, type_)?.last_update_time.clone());
    let since = decided.map_or(created_at(&csr.metadata), |time| time.0);
    let end = plus_seconds(since, if is_open(&csr) { OPEN_SECONDS } else { DECIDED_SECONDS });
    match time_until(end, now) {
        Some(after) => vec![Action::LookAgain { after }],
        None => vec![Action::delete_exactly(&*csr)],
    }
}
