//! Plans one budget.

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use jiff::Timestamp;

use super::expected::{Unknown, expected};
use super::{spared, status};
use crate::limits::SCALE_RETRY;

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    if let Some(pod) = spared::pod_of(key) {
        return spared::plan(world, &pod, now);
    }
    let Some(budget) = world.disruption_budgets.find(key) else { return Vec::new() };
    let selector = budget.spec.as_ref().and_then(|spec| spec.selector.as_ref());
    let pods = selector.map(|selector| world.pods.selected(&key.namespace, selector)).unwrap_or_default();
    match expected(world, &budget, &pods, now) {
        Ok(expected) => status::counted(&budget, &pods, &expected, now),
        Err(Unknown::Unasked(look_ups)) => look_ups,
        Err(Unknown::Failed(why)) => {
            let mut actions = status::failed(&budget, why, now);
            actions.push(Action::LookAgain { after: SCALE_RETRY });
            actions
        }
    }
}
