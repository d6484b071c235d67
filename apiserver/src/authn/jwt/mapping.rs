//! From the claims of a token to a user: claims by their names, or CEL over all of them; then the rules that both must pass.
//!
//! Source: k8s.io/apiserver `plugin/pkg/authenticator/token/oidc` (behaviour and texts).

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use balsa_cel::{self as cel, Cost, Environment, Program, Shape, Type, Variable, Variables};
use serde_json::{Value, json};

use super::Payload;
use crate::authn::CREDENTIAL_ID;
use crate::request::User;

/// The type of `user`.
static USER: LazyLock<Arc<Shape>> = LazyLock::new(|| {
    let text = json!({"type": "string"});
    let texts = json!({"type": "array", "items": text});
    let schema = json!({"type": "object", "properties": {
        "username": text, "uid": text, "groups": texts, "extra": {"type": "object", "additionalProperties": texts},
    }});
    Arc::new(Shape::of(&schema, false, "kubernetes.UserInfo").expect("an object has a shape"))
});

const ESCAPED_LEVELS: usize = 4;

pub struct Mapping {
    pub username: Source,
    pub groups: Option<Source>,
    pub uid: Option<Source>,
    /// Key and value.
    pub extra: Vec<(String, Expression)>,
    /// Claims that must have exactly this text.
    pub required: Vec<(String, String)>,
    pub claim_rules: Vec<Rule>,
    pub user_rules: Vec<Rule>,
}

pub enum Source {
    Claim { name: String, prefix: String },
    Expression(Expression),
}

pub struct Expression {
    source: String,
    program: Program,
}

pub struct Rule {
    pub expression: Expression,
    pub message: String,
}

/// What an expression is about.
#[derive(Clone, Copy)]
pub enum About {
    Claims,
    User,
}

impl Expression {
    /// `wanted` is the type that it must have, if only one will do.
    pub fn compile(source: &str, about: About, wanted: Option<Type>) -> Result<Expression, String> {
        let environment = match about {
            About::Claims => {
                let claims = Type::map(Type::String, Type::Dyn);
                Environment::new().with("claims", Variable::Typed(claims))
            }
            About::User => Environment::new().with("user", Variable::Shaped(USER.clone())),
        };
        let program = Program::compile(source, &environment).map_err(|why| why.to_string())?;
        match wanted {
            Some(wanted) if *program.ty() != wanted => Err(format!("must evaluate to {wanted}")),
            _ => Ok(Expression { source: source.to_owned(), program }),
        }
    }

    pub fn reads_claim(&self, claim: &str) -> bool {
        cel::reads_field(&self.source, "claims", claim)
    }

    fn evaluate<'a>(&'a self, variables: &Variables<'a>) -> Result<cel::Value<'a>, String> {
        let mut budget = Cost::new(cel::limits::PER_CALL_COST as i64);
        self.program
            .evaluate(variables, &mut budget)
            .map_err(|why| format!("expression '{}' resulted in error: {why}", self.source))
    }
}

impl Mapping {
    /// The claim that groups are read from.
    pub fn groups_claim(&self) -> Option<&str> {
        match &self.groups {
            Some(Source::Claim { name, .. }) => Some(name),
            _ => None,
        }
    }

    pub fn user_of(&self, payload: Payload) -> Result<User, String> {
        let seen =
            if self.has_expressions() { shown(&Value::Object(payload.clone()), 0) } else { Value::Null };
        cel::aside(|| {
            let variables = Variables::new().data("claims", &seen);
            let user = User {
                name: self.name(&payload, &variables)?,
                groups: self.groups(&payload, &variables)?,
                uid: self.uid(&payload, &variables)?,
                extra: self.extra(&payload, &variables)?,
            };
            self.check_required(&payload)?;
            check_rules(&self.claim_rules, &variables)
                .map_err(|why| format!("error evaluating claim validation expression: {why}"))?;
            if !self.user_rules.is_empty() {
                let info = json!({
                    "username": user.name, "uid": user.uid, "groups": user.groups, "extra": user.extra,
                });
                check_rules(&self.user_rules, &Variables::new().typed("user", &info, &USER))
                    .map_err(|why| format!("error evaluating user info validation rule: {why}"))?;
            }
            Ok(user)
        })
    }

    fn has_expressions(&self) -> bool {
        let is_expression = |source: &Source| matches!(source, Source::Expression(_));
        is_expression(&self.username)
            || self.groups.as_ref().is_some_and(is_expression)
            || self.uid.as_ref().is_some_and(is_expression)
            || !self.extra.is_empty()
            || !self.claim_rules.is_empty()
    }

    fn name<'a>(&'a self, payload: &Payload, variables: &Variables<'a>) -> Result<String, String> {
        let (claim, prefix) = match &self.username {
            Source::Claim { name, prefix } => (name, prefix),
            Source::Expression(expression) => {
                let failed = |why: String| format!("error evaluating username claim expression: {why}");
                return match expression.evaluate(variables).map_err(failed)? {
                    cel::Value::String(name) if name.is_empty() => {
                        Err("empty username via CEL expression is not allowed".to_owned())
                    }
                    cel::Value::String(name) => Ok(String::from(&*name)),
                    _ => Err(failed("username claim expression must return a string".to_owned())),
                };
            }
        };
        let name = text(payload, claim).map_err(|why| format!("parse username claims {claim:?}: {why}"))?;
        if claim == "email" {
            match payload.get("email_verified") {
                None | Some(Value::Bool(true)) => {}
                Some(Value::Bool(false)) => return Err("email not verified".to_owned()),
                Some(_) => return Err("parse 'email_verified' claim: it is not a boolean".to_owned()),
            }
        }
        Ok(format!("{prefix}{name}"))
    }

    fn groups<'a>(&'a self, payload: &Payload, variables: &Variables<'a>) -> Result<Vec<String>, String> {
        match &self.groups {
            None => Ok(Vec::new()),
            Some(Source::Claim { name, prefix }) => {
                let groups = match payload.get(name) {
                    None | Some(Value::Null) => return Ok(Vec::new()),
                    Some(Value::String(one)) => Some(vec![one.as_str()]),
                    Some(Value::Array(many)) => many.iter().map(Value::as_str).collect(),
                    Some(_) => None,
                };
                let groups = groups.ok_or_else(|| {
                    format!("parse groups claim {name:?}: it is neither a text nor a list of them")
                })?;
                Ok(groups.into_iter().map(|group| format!("{prefix}{group}")).collect())
            }
            Some(Source::Expression(expression)) => expression
                .evaluate(variables)
                .and_then(texts)
                .map_err(|why| format!("error evaluating group claim expression: {why}")),
        }
    }

    fn uid<'a>(&'a self, payload: &Payload, variables: &Variables<'a>) -> Result<String, String> {
        match &self.uid {
            None => Ok(String::new()),
            Some(Source::Claim { name, .. }) => {
                text(payload, name).map_err(|why| format!("parse uid claim {name:?}: {why}"))
            }
            Some(Source::Expression(expression)) => {
                let failed = |why: String| format!("error evaluating uid claim expression: {why}");
                match expression.evaluate(variables).map_err(failed)? {
                    cel::Value::String(uid) => Ok(String::from(&*uid)),
                    _ => Err(failed("uid claim expression must return a string".to_owned())),
                }
            }
        }
    }

    fn extra<'a>(
        &'a self,
        payload: &Payload,
        variables: &Variables<'a>,
    ) -> Result<BTreeMap<String, Vec<String>>, String> {
        let mut extra = BTreeMap::new();
        if let Some(id) = payload.get("jti").and_then(Value::as_str).filter(|id| !id.is_empty()) {
            extra.insert(CREDENTIAL_ID.to_owned(), vec![format!("JTI={id}")]);
        }
        for (key, expression) in &self.extra {
            let values = expression.evaluate(variables)?;
            let values = texts(values).map_err(|why| {
                format!("error evaluating extra claim expression: {}: {why}", expression.source)
            })?;
            if !values.is_empty() {
                extra.insert(key.clone(), values);
            }
        }
        Ok(extra)
    }

    fn check_required(&self, payload: &Payload) -> Result<(), String> {
        for (claim, wanted) in &self.required {
            if !payload.contains_key(claim) {
                return Err(format!("required claim {claim} not present in ID token"));
            }
            let value = text(payload, claim).map_err(|why| format!("parse claim {claim}: {why}"))?;
            if value != *wanted {
                return Err(format!(
                    "required claim {claim} value does not match. Got = {value}, want = {wanted}"
                ));
            }
        }
        Ok(())
    }
}

fn check_rules<'a>(rules: &'a [Rule], variables: &Variables<'a>) -> Result<(), String> {
    for Rule { expression, message } in rules {
        match expression.evaluate(variables)? {
            cel::Value::Bool(true) => {}
            cel::Value::Bool(false) => {
                return Err(format!("validation expression '{}' failed: {message}", expression.source));
            }
            _ => return Err("validation expression must return a boolean".to_owned()),
        }
    }
    Ok(())
}

fn text(payload: &Payload, claim: &str) -> Result<String, String> {
    match payload.get(claim) {
        None => Err("claim not present".to_owned()),
        Some(Value::String(text)) => Ok(text.clone()),
        Some(_) => Err("it is not a text".to_owned()),
    }
}

/// A text or a list of texts; empty ones are as good as none.
fn texts(value: cel::Value<'_>) -> Result<Vec<String>, String> {
    let wrong = || "expression must return a string or a list of strings".to_owned();
    let mut texts = match value {
        cel::Value::Null => Vec::new(),
        cel::Value::String(text) => vec![String::from(&*text)],
        cel::Value::List(list) => {
            let items = list.iter().map(|item| match item {
                Ok(cel::Value::String(text)) => Ok(String::from(&*text)),
                Ok(_) => Err(wrong()),
                Err(why) => Err(why.to_string()),
            });
            items.collect::<Result<_, _>>()?
        }
        _ => return Err(wrong()),
    };
    texts.retain(|text| !text.is_empty());
    Ok(texts)
}

/// As expressions see it: every number is a `double`, and what cannot be written after a dot also has its escaped name. Below a few
/// levels it has not: each doubles what is inside.
fn shown(value: &Value, depth: usize) -> Value {
    match value {
        Value::Number(number) => number.as_f64().map_or(Value::Null, Value::from),
        Value::Array(items) => items.iter().map(|item| shown(item, depth + 1)).collect(),
        Value::Object(members) => {
            let mut seen = Payload::new();
            for (name, member) in members {
                let member = shown(member, depth + 1);
                if depth < ESCAPED_LEVELS
                    && let Some(escaped) = cel::escape(name).filter(|escaped| escaped != name)
                {
                    seen.insert(escaped, member.clone());
                }
                seen.insert(name.clone(), member);
            }
            Value::Object(seen)
        }
        other => other.clone(),
    }
}
