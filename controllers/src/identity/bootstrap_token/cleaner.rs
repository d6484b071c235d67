//! Deletes a bootstrap token when it expires.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, time_until};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;

use super::{expiry, is_token};

pub fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Secret(delta) if is_token(delta.latest()) => vec![delta.key()],
        _ => Vec::new(),
    }
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let secret = world.secrets.find(key).filter(|secret| is_token(secret) && !is_deleting(&secret.metadata));
    let Some(secret) = secret else { return Vec::new() };
    match expiry(&secret).map(|expiry| time_until(expiry, now)) {
        None => Vec::new(),
        Some(Some(after)) => vec![Action::LookAgain { after }],
        Some(None) => vec![Action::delete_exactly(&*secret)],
    }
}
