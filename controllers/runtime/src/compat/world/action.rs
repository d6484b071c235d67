//! The released actions, whose questions read the released World.

use std::fmt;
use std::time::Duration;

use balsa_client::Resource;
use k8s_openapi::api::core::v1::{Namespace, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;
use serde_json::value::RawValue;

use super::World;
use super::ask::{Adapter, Question, Wording};
use super::memory::Remembered;
use crate::compat::convert_all;
use crate::reconcile::world::action as new;
pub use crate::reconcile::world::action::{Announce, Note, Severity, guarded};
use crate::target::{Deletion, KindRef, Target};
use crate::writable::Writable;

pub enum Action {
    Create { object: Box<dyn Writable>, announce: Option<Announce> },
    Update { object: Box<dyn Writable>, announce: Option<Announce> },
    UpdateStatus { object: Box<dyn Writable> },
    Finalize { namespace: Box<Namespace> },
    Patch { target: Target, subresource: &'static str, patch: Value },
    Delete { target: Target, options: Deletion, announce: Option<Announce> },
    Apart(Vec<Vec<Action>>),
    Note(Note),
    Replace { target: Target, subresource: &'static str, body: Value },
    Ask(Box<dyn Question>),
    Remember { uid: String, value: Remembered },
    PlanAgain,
    LookAgain { after: Duration },
}

both_ways!(Action, new::Action, |action| match action {
    Input::Create { object, announce } => Self::Create { object, announce },
    Input::Update { object, announce } => Self::Update { object, announce },
    Input::UpdateStatus { object } => Self::UpdateStatus { object },
    Input::Finalize { namespace } => Self::Finalize { namespace },
    Input::Patch { target, subresource, patch } => Self::Patch { target, subresource, patch },
    Input::Delete { target, options, announce } => Self::Delete { target, options, announce },
    Input::Note(note) => Self::Note(note),
    Input::Replace { target, subresource, body } => Self::Replace { target, subresource, body },
    Input::Remember { uid, value } => Self::Remember { uid, value },
    Input::PlanAgain => Self::PlanAgain,
    Input::LookAgain { after } => Self::LookAgain { after },
    Input::Apart(lanes) => Self::Apart(lanes.into_iter().map(convert_all).collect()),
    Input::Ask(question) => Self::ask(Adapter(question)),
});

impl Action {
    pub fn create<K: Resource>(object: K) -> Self {
        new::Action::create(object).into()
    }

    pub fn update<K: Resource>(object: K) -> Self {
        new::Action::update(object).into()
    }

    pub fn update_status<K: Resource>(object: K) -> Self {
        new::Action::update_status(object).into()
    }

    pub fn patch<K: Resource>(object: &K, patch: Value) -> Self {
        new::Action::patch(object, patch).into()
    }

    pub fn delete<K: Resource>(object: &K) -> Self {
        new::Action::delete(object).into()
    }

    pub fn delete_exactly<K: Resource>(object: &K) -> Self {
        new::Action::delete_exactly(object).into()
    }

    pub fn note<K: Resource>(object: &K, severity: Severity, reason: &str, message: String) -> Self {
        new::Action::note(object, severity, reason, message).into()
    }

    pub fn remember<K: Resource>(object: &K, value: impl std::any::Any + Send + Sync) -> Self {
        new::Action::remember(object, value).into()
    }

    pub fn note_once<K: Resource>(
        world: &World,
        object: &K,
        severity: Severity,
        reason: &str,
        message: impl Into<String>,
    ) -> Option<Self> {
        new::Action::note_once(&world.into(), object, severity, reason, message).map(Self::from)
    }

    pub fn apart(lanes: impl IntoIterator<Item = Vec<Action>>) -> Self {
        new::Action::apart(lanes.into_iter().map(convert_all)).into()
    }

    pub fn ask(question: impl Question + 'static) -> Self {
        Action::Ask(Box::new(question))
    }

    pub fn writes(&self) -> bool {
        self.copy().writes()
    }

    /// Converts a borrowed action. Of a question, the copy has only the wording.
    #[doc(hidden)]
    pub fn copy(&self) -> new::Action {
        use new::Action as To;
        match self {
            Self::Create { object, announce } => {
                To::Create { object: encoded(&**object), announce: announce.clone() }
            }
            Self::Update { object, announce } => {
                To::Update { object: encoded(&**object), announce: announce.clone() }
            }
            Self::UpdateStatus { object } => To::UpdateStatus { object: encoded(&**object) },
            Self::Finalize { namespace } => To::Finalize { namespace: namespace.clone() },
            Self::Patch { target, subresource, patch } => {
                To::Patch { target: target.clone(), subresource, patch: patch.clone() }
            }
            Self::Delete { target, options, announce } => {
                To::Delete { target: target.clone(), options: options.clone(), announce: announce.clone() }
            }
            Self::Apart(lanes) => {
                To::Apart(lanes.iter().map(|lane| lane.iter().map(Self::copy).collect()).collect())
            }
            Self::Note(note) => To::Note(note.clone()),
            Self::Replace { target, subresource, body } => {
                To::Replace { target: target.clone(), subresource, body: body.clone() }
            }
            Self::Ask(question) => To::ask(Wording(question.to_string())),
            Self::Remember { uid, value } => To::Remember { uid: uid.clone(), value: value.clone() },
            Self::PlanAgain => To::PlanAgain,
            Self::LookAgain { after } => To::LookAgain { after: *after },
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.copy().fmt(out)
    }
}

pub fn patch_conditions(pod: &Pod) -> Action {
    new::patch_conditions(pod).into()
}

struct Encoded {
    group: &'static str,
    kind: &'static str,
    kind_ref: KindRef,
    metadata: ObjectMeta,
    json: Box<RawValue>,
}

fn encoded(object: &dyn Writable) -> Box<dyn Writable> {
    Box::new(Encoded {
        group: object.group(),
        kind: object.kind(),
        kind_ref: object.kind_ref(),
        metadata: object.metadata().clone(),
        json: object.encode(),
    })
}

impl Writable for Encoded {
    fn group(&self) -> &'static str {
        self.group
    }

    fn kind(&self) -> &'static str {
        self.kind
    }

    fn kind_ref(&self) -> KindRef {
        self.kind_ref.clone()
    }

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn encode(&self) -> Box<RawValue> {
        self.json.clone()
    }
}
