//! Cuts a plan into steps. A step begins only when the one before has succeeded.

use std::collections::{BTreeSet, VecDeque};
use std::mem::discriminant;

use balsa_client::ObjectKey;

use crate::object::key_of;
use crate::reconcile::world::action::Action;

pub enum Step {
    One(Box<Action>),
    /// Consecutive creates.
    SlowStart(Vec<Action>),
    /// The lanes of an [`Action::Apart`], or consecutive writes with one verb to different objects of one kind.
    Parallel(Vec<Vec<Action>>),
}

impl Step {
    pub fn take(plan: &mut VecDeque<Action>) -> Option<Self> {
        let creates = plan.iter().take_while(|action| matches!(action, Action::Create { .. })).count();
        if creates > 1 {
            return Some(Self::SlowStart(plan.drain(..creates).collect()));
        }
        if let Some(count @ 2..) = count_independent(plan) {
            return Some(Self::Parallel(plan.drain(..count).map(|action| vec![action]).collect()));
        }
        Some(match plan.pop_front()? {
            Action::Apart(lanes) => Self::Parallel(lanes),
            action => Self::One(Box::new(action)),
        })
    }
}

fn count_independent(plan: &VecDeque<Action>) -> Option<usize> {
    let first = plan.front()?;
    let (kind, _) = changed_by(first)?;
    let mut keys = BTreeSet::new();
    let same_verb = plan.iter().take_while(|action| discriminant(*action) == discriminant(first));
    Some(
        same_verb
            .map_while(changed_by)
            .take_while(|(other, key)| *other == kind && keys.insert(key.clone()))
            .count(),
    )
}

/// The kind and key of the existing object that the action changes.
fn changed_by(action: &Action) -> Option<(&str, ObjectKey)> {
    match action {
        Action::Update { object, .. } | Action::UpdateStatus { object } => {
            Some((object.kind(), key_of(object.metadata())))
        }
        Action::Patch { target, .. } | Action::Delete { target, .. } | Action::Replace { target, .. } => {
            Some((&target.kind.kind, target.key.clone()))
        }
        Action::Create { .. }
        | Action::Finalize { .. }
        | Action::Apart(_)
        | Action::Note(_)
        | Action::Ask(_)
        | Action::Remember { .. }
        | Action::PlanAgain
        | Action::LookAgain { .. } => None,
    }
}
