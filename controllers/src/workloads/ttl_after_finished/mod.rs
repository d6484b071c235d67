//! ttl_after_finished: deletes jobs some time after their end, with their pods, where they ask for it.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, key_of, plus_seconds, time_until};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::target::{Deletion, Target};
use jiff::Timestamp;

use super::job::ended;

pub const CONTROLLER: Controller =
    Controller { name: "ttl-after-finished-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Job(delta) => delta.new.iter().map(|job| key_of(&job.metadata)).collect(),
        _ => Vec::new(),
    }
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(job) = world.jobs.find(key).filter(|job| !is_deleting(&job.metadata)) else { return Vec::new() };
    let seconds = job.spec.as_ref().and_then(|spec| spec.ttl_seconds_after_finished);
    let end = ended(&job).and_then(|condition| condition.last_transition_time.as_ref());
    let (Some(seconds), Some(end)) = (seconds, end) else { return Vec::new() };
    if let Some(after) = time_until(plus_seconds(end.0, i64::from(seconds)), now) {
        return vec![Action::LookAgain { after }];
    }
    // Exactly this state: its time may have been changed since.
    let options = Deletion { grace_seconds: None, propagation: Some("Foreground") };
    vec![Action::Delete { target: Target::exactly(&*job), options, announce: None }]
}
