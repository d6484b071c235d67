//! The garbage collector deletes no object that has a living owner.

use balsa_chaos_engine::properties::Check;
use balsa_kinds::meta::is_deleting;

use super::require;
use crate::sim::controllers::history::{History, owners};

pub fn check(history: &History, check: &mut Check) {
    history.replay(|write, before| {
        if !write.author.ends_with("/garbage-collector-controller")
            || !(write.removed || is_deleting(&write.object))
        {
            return;
        }
        for owner in before.get(&write.key).filter(|old| !is_deleting(old)).into_iter().flat_map(owners) {
            require(check, before.referred(owner).is_none_or(is_deleting), || {
                format!("{write}, whose owner lives: {owner}")
            });
        }
    });
}
