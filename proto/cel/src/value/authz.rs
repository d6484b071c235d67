//! The values of the `authorizer` library: a check that is being built, and its decision.

use std::fmt;
use std::sync::Arc;

use super::{Opaque, Value};

/// Answers authorization checks. It must not block: an answer is part of an evaluation.
pub trait Authorizer: Send + Sync {
    fn authorize(&self, question: &Question) -> Answer;
}

/// May the user of the request, or a service account, do this? Empty parts are not asked about.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Question {
    /// Namespace and name, if not the user of the request is meant.
    pub service_account: Option<(String, String)>,
    /// `/healthz`; a resource is meant if there is none.
    pub path: Option<String>,
    pub group: String,
    pub resource: String,
    pub subresource: String,
    pub namespace: String,
    pub name: String,
    pub field_selector: String,
    pub label_selector: String,
    pub verb: String,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Answer {
    pub allowed: bool,
    pub reason: String,
    pub error: Option<String>,
}

/// A question that is being put together, or its answer.
#[derive(Clone)]
pub struct Asked {
    pub(crate) authorizer: Arc<dyn Authorizer>,
    pub(crate) question: Question,
    pub(crate) stage: Stage,
    pub(crate) answer: Answer,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Stage {
    Authorizer,
    Path,
    Group,
    Resource,
    Decision,
}

impl fmt::Debug for Asked {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?} {:?}", self.stage, self.question)
    }
}

impl Asked {
    /// The variable `authorizer`.
    pub fn start<'a>(authorizer: Arc<dyn Authorizer>) -> Value<'a> {
        Asked::at(authorizer, Question::default(), Stage::Authorizer)
    }

    /// The variable `authorizer.requestResource`.
    pub fn resource<'a>(authorizer: Arc<dyn Authorizer>, question: Question) -> Value<'a> {
        Asked::at(authorizer, question, Stage::Resource)
    }

    pub(crate) fn at<'a>(authorizer: Arc<dyn Authorizer>, question: Question, stage: Stage) -> Value<'a> {
        Value::Opaque(Opaque::Authorization(Arc::new(Asked {
            authorizer,
            question,
            stage,
            answer: Answer::default(),
        })))
    }

    pub fn type_name(&self) -> &'static str {
        match self.stage {
            Stage::Authorizer => "kubernetes.authorization.Authorizer",
            Stage::Path => "kubernetes.authorization.PathCheck",
            Stage::Group => "kubernetes.authorization.GroupCheck",
            Stage::Resource => "kubernetes.authorization.ResourceCheck",
            Stage::Decision => "kubernetes.authorization.Decision",
        }
    }
}
