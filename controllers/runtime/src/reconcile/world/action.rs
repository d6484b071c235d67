//! Actions: what a plan may ask for, as data.
//!
//! Every write names the state it was planned on: an update carries the object's resourceVersion, a patch and a delete the
//! uid (and the resourceVersion where the plan depends on more than the identity). An action that comes too late
//! therefore fails with a conflict and changes nothing; the key is planned again.
//!
//! Actions run in order, and a failure ends the plan. But consecutive writes with one verb to different objects of one kind run
//! in parallel: if the last one depends on the others, put those into an [`Action::Apart`].

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::Resource;
use k8s_openapi::api::core::v1::{Namespace, ObjectReference, Pod};
use serde_json::{Value, json};

use super::World;
use super::ask::Question;
use super::memory::Remembered;
use crate::object::{reference_to, uid_of};
use crate::pod::phase;
use crate::target::{Deletion, Target};
use crate::writable::Writable;

pub enum Action {
    /// Creates an object; consecutive creates run as a slow start, and stop at the first failure.
    Create { object: Box<dyn Writable>, announce: Option<Announce> },
    /// Replaces an object whose resourceVersion is still the same.
    Update { object: Box<dyn Writable>, announce: Option<Announce> },
    /// Replaces the status of an object whose resourceVersion is still the same.
    UpdateStatus { object: Box<dyn Writable> },
    /// Gives the namespace's finalizers back as they are in `namespace`.
    Finalize { namespace: Box<Namespace> },
    /// JSON merge patch.
    Patch { target: Target, subresource: &'static str, patch: Value },
    /// Deletes the object with this uid.
    Delete { target: Target, options: Deletion, announce: Option<Announce> },
    /// Runs independent lists of actions in parallel. A failure ends its own lane, and the plan after all lanes have ended.
    Apart(Vec<Vec<Action>>),
    /// Tells the users about an object.
    Note(Note),
    /// Replaces a subresource other than the status, such as `approval`.
    Replace { target: Target, subresource: &'static str, body: Value },
    /// Asks what no watch tells. The actions of the answer run before the rest of the plan.
    Ask(Box<dyn Question>),
    /// Keeps a value for later plans, until the object with this uid is gone.
    Remember { uid: String, value: Remembered },
    /// Plan this key again, because an answer has changed the World's findings.
    PlanAgain,
    /// Plan this key again after a time, when no change did.
    LookAgain { after: Duration },
}

/// What to tell about `regarding` when the action is done. `success` and `failure` are (reason, words); the name of the
/// created object, or the error, stands in the place of `{}`, or else follows the words.
#[derive(Clone, Debug)]
pub struct Announce {
    pub regarding: ObjectReference,
    pub success: (&'static str, String),
    pub failure: (&'static str, String),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Note {
    pub regarding: ObjectReference,
    pub severity: Severity,
    pub reason: String,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Severity {
    Normal,
    Warning,
}

impl Severity {
    pub fn as_str(self) -> &'static str {
        match self {
            Severity::Normal => "Normal",
            Severity::Warning => "Warning",
        }
    }
}

impl Action {
    pub fn create<K: Resource>(object: K) -> Self {
        Action::Create { object: Box::new(object), announce: None }
    }

    pub fn update<K: Resource>(object: K) -> Self {
        Action::Update { object: Box::new(object), announce: None }
    }

    pub fn update_status<K: Resource>(object: K) -> Self {
        Action::UpdateStatus { object: Box::new(object) }
    }

    /// Patches metadata or spec of exactly this state of the object.
    pub fn patch<K: Resource>(object: &K, patch: Value) -> Self {
        Action::Patch { target: Target::exactly(object), subresource: "", patch }
    }

    pub fn delete<K: Resource>(object: &K) -> Self {
        Action::Delete { target: Target::of(object), options: Deletion::default(), announce: None }
    }

    pub fn note<K: Resource>(object: &K, severity: Severity, reason: &str, message: String) -> Self {
        let regarding = reference_to(object);
        Action::Note(Note { regarding, severity, reason: reason.to_owned(), message })
    }

    /// A note that is left out while one with the same object and reason is remembered.
    pub fn note_once<K: Resource>(
        world: &World,
        object: &K,
        severity: Severity,
        reason: &str,
        message: impl Into<String>,
    ) -> Option<Self> {
        let is_new = !world.findings.was_noted(uid_of(object.metadata()), reason);
        is_new.then(|| Self::note(object, severity, reason, message.into()))
    }

    /// Deletes the object unless it has changed since the plan.
    pub fn delete_exactly<K: Resource>(object: &K) -> Self {
        Action::Delete { target: Target::exactly(object), options: Deletion::default(), announce: None }
    }

    pub fn apart(lanes: impl IntoIterator<Item = Vec<Action>>) -> Self {
        Action::Apart(lanes.into_iter().filter(|lane| !lane.is_empty()).collect())
    }

    pub fn ask(question: impl Question + 'static) -> Self {
        Action::Ask(Box::new(question))
    }

    pub fn remember<K: Resource>(object: &K, value: impl std::any::Any + Send + Sync) -> Self {
        Action::Remember { uid: uid_of(object.metadata()).to_owned(), value: Arc::new(value) }
    }

    /// Whether the action changes anything: a fixpoint has none of these.
    pub fn writes(&self) -> bool {
        if let Action::Apart(lanes) = self {
            return lanes.iter().flatten().any(Action::writes);
        }
        !matches!(self, Action::LookAgain { .. })
    }
}

/// A merge patch guarded by uid and, when known, resourceVersion.
pub fn guarded(mut patch: Value, target: &Target) -> Value {
    if !patch["metadata"].is_object() {
        patch["metadata"] = json!({});
    }
    patch["metadata"]["uid"] = json!(target.uid);
    if target.revision != 0 {
        patch["metadata"]["resourceVersion"] = json!(target.revision.to_string());
    }
    patch
}

/// One line per action, as tests and traces show it.
impl fmt::Display for Action {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Create { object, .. } => write!(out, "create {}", object.describe()),
            Action::Update { object, .. } => write!(out, "update {}", object.describe()),
            Action::UpdateStatus { object } => write!(out, "status {}", object.describe()),
            Action::Finalize { namespace } => {
                write!(out, "finalize {}", <dyn Writable>::describe(&**namespace))
            }
            Action::Patch { target, subresource: "", patch } => write!(out, "patch {target} {patch}"),
            Action::Patch { target, subresource, patch } => {
                write!(out, "patch {target}/{subresource} {patch}")
            }
            Action::Delete { target, options, .. } => write!(out, "delete {target}{options}"),
            Action::Note(note) => {
                write!(out, "note {} {}: {}", note.severity.as_str(), note.reason, note.message)
            }
            Action::Replace { target, subresource, .. } => write!(out, "update {target}/{subresource}"),
            Action::Apart(lanes) => lanes.iter().flatten().try_for_each(|action| write!(out, "[{action}]")),
            Action::Ask(question) => write!(out, "{question}"),
            Action::Remember { uid, .. } => write!(out, "remember for {uid}"),
            Action::PlanAgain => write!(out, "plan again"),
            Action::LookAgain { after } => write!(out, "look again after {after:?}"),
        }
    }
}

/// Writes the phase and the conditions of `pod`. Cached pods are trimmed, so an update would lose fields.
pub fn patch_conditions(pod: &Pod) -> Action {
    let conditions = pod.status.as_ref().and_then(|status| status.conditions.as_ref());
    let patch = json!({ "status": { "phase": phase(pod), "conditions": conditions } });
    Action::Patch { target: Target::exactly(pod), subresource: "status", patch }
}
