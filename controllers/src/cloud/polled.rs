//! A remembered answer of the provider. A provider cannot be watched, so its answers expire.
//!
//! A question acts on its answer at once. After `PlanAgain` the back-off could outlast the answer, again and again.

use std::time::Duration;

use balsa_controller_runtime::object::time_until;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;

struct Polled<T> {
    answer: T,
    at: Timestamp,
}

pub fn remember<T: Send + Sync + 'static>(node: &Node, answer: T, at: Timestamp) -> Action {
    Action::remember(node, Polled { answer, at })
}

/// The answer if it is younger than `period`, and the action that plans again when it expires.
pub fn recall<T: Clone + Send + Sync + 'static>(
    world: &World,
    node: &Node,
    period: Duration,
    now: Timestamp,
) -> Option<(T, Action)> {
    let polled = world.memory.recall::<Polled<T>>(node)?;
    // More than a period is left only if the clock was set back.
    let after = time_until(polled.at.saturating_add(period).ok()?, now).filter(|left| *left <= period)?;
    Some((polled.answer.clone(), Action::LookAgain { after }))
}
