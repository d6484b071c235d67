//! Revisions: every template that a daemon set or stateful set had, for `kubectl rollout history` and `undo`.

use std::sync::Arc;

use balsa_client::Resource;
use balsa_client::shared_codecs::from_value;
use balsa_controller_runtime::object::{controller_of, controller_reference, key_of, label, name_of};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Table, World};
use k8s_openapi::api::apps::v1::{ControllerRevision, DaemonSet, StatefulSet};
use k8s_openapi::api::core::v1::PodTemplateSpec;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::runtime::RawExtension;
use serde_json::{Value, json};

use super::claim::claim;
use super::deployment::template_hash;

pub const HASH: &str = "controller-revision-hash";

/// A workload whose templates are kept.
pub trait Revised: Resource {
    fn template(&self) -> &PodTemplateSpec;
    fn selector(&self) -> &LabelSelector;
    fn collisions(&self) -> i32;
    /// With a status that counts one more collision, which changes the hash.
    fn after_collision(&self) -> Self;
    fn history_limit(&self) -> Option<i32>;
}

/// Both kinds have these fields, and no type in common.
macro_rules! revised {
    ($($kind:ident),*) => {
        $(impl Revised for $kind {
            fn template(&self) -> &PodTemplateSpec {
                &self.spec.template
            }
            fn selector(&self) -> &LabelSelector {
                &self.spec.selector
            }
            fn collisions(&self) -> i32 {
                self.status.as_ref().and_then(|status| status.collision_count).unwrap_or(0)
            }
            fn after_collision(&self) -> Self {
                let mut set = self.clone();
                set.status.get_or_insert_default().collision_count = Some(self.collisions().saturating_add(1));
                set
            }
            fn history_limit(&self) -> Option<i32> {
                self.spec.revision_history_limit
            }
        })*
    };
}

revised!(DaemonSet, StatefulSet);

/// The revisions of one workload, oldest first.
pub struct History<'s, K> {
    set: &'s K,
    revisions: Vec<Arc<ControllerRevision>>,
    all: &'s Table<ControllerRevision>,
    /// Takes over what a former workload of the name has left.
    pub adoptions: Vec<Action>,
}

impl<'s, K: Revised> History<'s, K> {
    pub fn of(world: &'s World, set: &'s K) -> Self {
        let claim = claim(set, set.selector(), &world.controller_revisions);
        let mut revisions = claim.owned;
        revisions.sort_by_key(|revision| revision.revision);
        Self { set, revisions, all: &world.controller_revisions, adoptions: claim.actions }
    }

    pub fn find(&self, name: &str) -> Option<&Arc<ControllerRevision>> {
        self.revisions.iter().find(|revision| name_of(&revision.metadata) == name)
    }

    /// The revision of the present template; or the action that makes it so, when there is none or it is not the newest.
    pub fn current(&self) -> Result<&Arc<ControllerRevision>, Box<Action>> {
        let newest = self.revisions.last().and_then(|revision| revision.revision).unwrap_or(0);
        let (data, hash) = (data(self.set), hash(self.set));
        let same = |revision: &&Arc<ControllerRevision>| revision.data.0 == data || hash_of(revision) == hash;
        let Some(present) = self.revisions.iter().find(same) else {
            return Err(Box::new(self.create(revision(self.set, &hash, data, newest + 1))));
        };
        // Of equal revisions the pods carry the oldest one. It needs no new number if its copy is the newest.
        if present.revision.unwrap_or(0) < newest && !self.revisions.last().is_some_and(|last| same(&last)) {
            return Err(Box::new(Action::patch(&**present, json!({ "revision": newest + 1 }))));
        }
        Ok(present)
    }

    /// A daemon set and a stateful set with the same name and template want the same name for their revision.
    fn create(&self, revision: ControllerRevision) -> Action {
        let holder = self.all.find(&key_of(&revision.metadata));
        if holder.is_some_and(|holder| !self.is_left_over(&holder)) {
            Action::update_status(self.set.after_collision())
        } else {
            Action::create(revision)
        }
    }

    /// The revision of a deleted workload with this kind and name is no collision: the garbage collector will delete or orphan it.
    fn is_left_over(&self, revision: &ControllerRevision) -> bool {
        let own = controller_reference(self.set);
        controller_of(&revision.metadata)
            .is_some_and(|owner| owner.kind == own.kind && owner.name == own.name)
    }

    /// Deletes the oldest revisions above the limit that nobody uses any more.
    pub fn prune(&self, is_used: impl Fn(&ControllerRevision) -> bool) -> Vec<Action> {
        // A negative limit keeps all revisions.
        let limit = usize::try_from(self.set.history_limit().unwrap_or(10)).unwrap_or(usize::MAX);
        let idle: Vec<_> = self.revisions.iter().filter(|revision| !is_used(revision)).collect();
        let surplus = idle.len().saturating_sub(limit);
        idle.into_iter().take(surplus).map(|revision| Action::delete(&**revision)).collect()
    }
}

pub fn hash_of(revision: &ControllerRevision) -> &str {
    label(&revision.metadata, HASH).unwrap_or_default()
}

/// The template that a revision keeps.
pub fn template_of(revision: &ControllerRevision) -> Option<PodTemplateSpec> {
    let mut template = revision.data.0.pointer("/spec/template")?.clone();
    template.as_object_mut()?.remove("$patch");
    from_value(template).ok()
}

fn hash(set: &impl Revised) -> String {
    template_hash(set.template(), set.collisions())
}

/// A patch that brings the template back, which is what a rollback applies.
fn data(set: &impl Revised) -> Value {
    let mut template = serde_json::to_value(set.template()).expect("a template is plain data");
    template["$patch"] = json!("replace");
    json!({ "spec": { "template": template } })
}

fn revision(set: &impl Revised, hash: &str, data: Value, number: i64) -> ControllerRevision {
    let template = set.template().metadata.as_ref();
    let mut labels = template.and_then(|template| template.labels.clone()).unwrap_or_default();
    labels.insert(HASH.to_owned(), hash.to_owned());
    ControllerRevision {
        metadata: ObjectMeta {
            name: Some(format!("{}-{hash}", name_of(set.metadata()))),
            namespace: set.metadata().namespace.clone(),
            labels: Some(labels),
            annotations: set.metadata().annotations.clone(),
            owner_references: Some(vec![controller_reference(set)]),
            ..ObjectMeta::default()
        },
        data: RawExtension(data),
        revision: Some(number),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revision_is_renumbered_for_a_rollback_but_not_for_its_copy() {
        let set = DaemonSet::default();
        let current = |newer| {
            let revisions = [revision(&set, "a", data(&set), 1), revision(&set, "b", newer, 2)];
            let revisions = revisions.map(Arc::new).into();
            let history =
                History { set: &set, revisions, all: &Table::new(Vec::new()), adoptions: Vec::new() };
            history.current().ok().and_then(|revision| revision.revision)
        };
        assert_eq!((current(data(&set)), current(json!({}))), (Some(1), None));
    }
}
