//! Questions to the authorizer: `authorizer.group('apps').resource('deployments').namespace('x').check('create').allowed()`.

use std::sync::Arc;

use super::super::error::{failed, no_such_overload};
use super::super::value::Value;
use super::super::value::authz::{Answer, Asked, Question, Stage};
use super::{Native, Opaque, Outcome};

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
