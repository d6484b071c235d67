//! Questions to the authorizer: `authorizer.group('apps').resource('deployments').namespace('x').check('create').allowed()`.

use std::fmt;
use std::sync::Arc;

use super::super::error::{failed, no_such_overload};
use super::super::value::Value;
use super::{Native, Opaque, Outcome};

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
    authorizer: Arc<dyn Authorizer>,
    question: Question,
    stage: Stage,
    answer: Answer,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Stage {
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

    fn at<'a>(authorizer: Arc<dyn Authorizer>, question: Question, stage: Stage) -> Value<'a> {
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

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "serviceAccount" => |args, _| match args {
            [asked, Value::String(namespace), Value::String(name)] => {
                add(asked, Stage::Authorizer, Stage::Authorizer, |question| {
                    question.service_account = Some((String::from(&**namespace), String::from(&**name)))
                })
            }
            _ => Err(no_such_overload()),
        },
        "path" => |args, _| match args {
            [Value::Opaque(_), Value::String(path)] if path.is_empty() => {
                Err(failed("path must not be empty"))
            }
            _ => word(args, Stage::Authorizer, Stage::Path, |question, path| question.path = Some(path)),
        },
        "group" => {
            |args, _| word(args, Stage::Authorizer, Stage::Group, |question, group| question.group = group)
        }
        "resource" => |args, _| {
            word(args, Stage::Group, Stage::Resource, |question, resource| question.resource = resource)
        },
        "subresource" => |args, _| {
            word(args, Stage::Resource, Stage::Resource, |question, subresource| {
                question.subresource = subresource
            })
        },
        "namespace" => |args, _| {
            word(args, Stage::Resource, Stage::Resource, |question, namespace| question.namespace = namespace)
        },
        "name" => {
            |args, _| word(args, Stage::Resource, Stage::Resource, |question, name| question.name = name)
        }
        "fieldSelector" => |args, _| {
            word(args, Stage::Resource, Stage::Resource, |question, selector| {
                question.field_selector = selector
            })
        },
        "labelSelector" => |args, _| {
            word(args, Stage::Resource, Stage::Resource, |question, selector| {
                question.label_selector = selector
            })
        },
        "check" => |args, _| match args {
            [Value::Opaque(Opaque::Authorization(asked)), Value::String(verb)]
                if matches!(asked.stage, Stage::Path | Stage::Resource) =>
            {
                let question = Question { verb: String::from(&**verb), ..asked.question.clone() };
                let answer = asked.authorizer.authorize(&question);
                Ok(Value::Opaque(Opaque::Authorization(Arc::new(Asked {
                    question,
                    stage: Stage::Decision,
                    answer,
                    authorizer: asked.authorizer.clone(),
                }))))
            }
            _ => Err(no_such_overload()),
        },
        "allowed" => |args, _| decided(args, |answer| Value::Bool(answer.allowed)),
        "reason" => |args, _| decided(args, |answer| Value::text(answer.reason.as_str())),
        "errored" => |args, _| decided(args, |answer| Value::Bool(answer.error.is_some())),
        "error" => |args, _| decided(args, |answer| Value::text(answer.error.as_deref().unwrap_or_default())),
        _ => return None,
    })
}

fn add<'a>(asked: &Value<'a>, from: Stage, to: Stage, set: impl FnOnce(&mut Question)) -> Outcome<'a> {
    let Value::Opaque(Opaque::Authorization(asked)) = asked else { return Err(no_such_overload()) };
    if asked.stage != from {
        return Err(no_such_overload());
    }
    let mut question = asked.question.clone();
    set(&mut question);
    Ok(Asked::at(asked.authorizer.clone(), question, to))
}

fn word<'a>(args: &[Value<'a>], from: Stage, to: Stage, set: fn(&mut Question, String)) -> Outcome<'a> {
    let [asked, Value::String(word)] = args else { return Err(no_such_overload()) };
    add(asked, from, to, |question| set(question, String::from(&**word)))
}

fn decided<'a>(args: &[Value<'a>], answer: fn(&Answer) -> Value<'a>) -> Outcome<'a> {
    match args {
        [Value::Opaque(Opaque::Authorization(asked))] if asked.stage == Stage::Decision => {
            Ok(answer(&asked.answer))
        }
        _ => Err(no_such_overload()),
    }
}
