//! The validation rules of custom resources: `x-kubernetes-validations`.
//!
//! [`Rules`] are those of one place in a schema. [`Rules::judge`] runs them on one value and gives the field errors of
//! stock's validator; the caller walks over the object and keeps one [`Cost`] for all of it.
//! Source: k8s.io/apiextensions-apiserver 0.36 pkg/apiserver/schema/cel (compilation, validation).

use std::sync::Arc;

use balsa_cel::{
    CompileError, Cost, Environment, EvalError, Program, Shape, Type, Value, Variable, Variables, limits,
};
use balsa_schema::error::{FieldError, FieldErrorKind};
use serde_json::Value as Json;

/// One entry of `x-kubernetes-validations`. Empty texts are absent ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rule<'r> {
    pub rule: &'r str,
    pub message: &'r str,
    pub message_expression: &'r str,
    pub reason: &'r str,
    /// As [`balsa_cel::field_path::Found::shown`].
    pub field_path: &'r str,
    pub optional_old_self: bool,
}

/// The compiled rules of one place.
pub struct Rules {
    shape: Arc<Shape>,
    rules: Vec<Compiled>,
}

struct Compiled {
    /// None for an empty rule.
    program: Option<Result<Program, String>>,
    message_expression: Option<Program>,
    /// Its text.
    message_source: String,
    /// The rule, or its message if it has one: how errors call it.
    shown: String,
    has_message: bool,
    reason: FieldErrorKind,
    field_path: String,
    optional_old_self: bool,
    uses_old_self: bool,
}

/// One value that rules judge.
pub struct Subject<'a> {
    /// `spec.containers[0]`
    pub path: &'a str,
    pub value: &'a Json,
    pub old: Option<&'a Json>,
    /// The value is what it was, so that rules that do not compare only warn.
    pub unchanged: bool,
    /// The `type` of the schema.
    pub value_type: &'a str,
}

/// What rules found. After `stop` no further rules of the object are run.
#[derive(Debug, Default, PartialEq)]
pub struct Verdict {
    pub errors: Vec<FieldError>,
    pub warnings: Vec<String>,
    pub stop: bool,
}

impl Rules {
    /// Compiles the rules of a place whose values have this shape. A rule that is wrong is an error of every value.
    pub fn compile<'r>(rules: impl IntoIterator<Item = Rule<'r>>, shape: Arc<Shape>) -> Rules {
        let rules = rules.into_iter().map(|rule| compile(rule, &shape)).collect();
        Rules { shape, rules }
    }

    pub fn judge(&self, subject: &Subject<'_>, budget: &mut Cost) -> Verdict {
        let mut verdict = Verdict::default();
        if subject.value.is_null() || self.rules.is_empty() {
            return verdict;
        }
        if budget.is_spent() {
            verdict.end(subject, OUT_OF_BUDGET.to_owned());
            return verdict;
        }
        let old = subject.old.filter(|old| !old.is_null());
        let variables = Variables::new().typed("self", subject.value, &self.shape);
        let (plain, optional) = match old {
            Some(old) => {
                let value = Value::of(old, &self.shape).map_or(Value::Optional(None), Value::optional);
                let optional =
                    Variables::new().typed("self", subject.value, &self.shape).value("oldSelf", value);
                (variables.typed("oldSelf", old, &self.shape), optional)
            }
            None => {
                let none = Variables::new()
                    .typed("self", subject.value, &self.shape)
                    .value("oldSelf", Value::Optional(None));
                (variables, none)
            }
        };
        for rule in &self.rules {
            if rule.uses_old_self && old.is_none() && !rule.optional_old_self {
                continue;
            }
            let variables = if rule.optional_old_self { &optional } else { &plain };
            rule.judge(subject, variables, budget, &mut verdict);
            if verdict.stop {
                break;
            }
        }
        verdict
    }
}

const OUT_OF_BUDGET: &str =
    "validation failed due to running out of cost budget, no further validation rules will be run";

impl Verdict {
    fn end(&mut self, subject: &Subject<'_>, detail: String) {
        self.errors.push(FieldError::invalid(shown_path(subject.path), subject.value_type, detail));
        self.stop = true;
    }
}

fn shown_path(path: &str) -> &str {
    if path.is_empty() { "<nil>" } else { path }
}

/// The environment of rules on values of `shape`.
pub fn environment(shape: &Arc<Shape>, optional_old_self: bool) -> Environment {
    let old =
        if optional_old_self { Variable::Optional(shape.clone()) } else { Variable::Shaped(shape.clone()) };
    Environment::new().with("self", Variable::Shaped(shape.clone())).with("oldSelf", old)
}

/// Compiles the expression of a rule. The error is the one that stock puts into the definition's status.
pub fn compile_rule(expression: &str, environment: &Environment) -> Result<Program, String> {
    let program = Program::compile(expression, environment).map_err(|error| error.to_string())?;
    if *program.ty() == Type::Bool {
        Ok(program)
    } else {
        Err("cel expression must evaluate to a bool".to_owned())
    }
}

/// The same for a `messageExpression`.
pub fn compile_message(expression: &str, environment: &Environment) -> Result<Program, String> {
    let program = Program::compile(expression, environment).map_err(|error| match error {
        CompileError::Text(problems) => format!("messageExpression compilation failed: {problems}"),
        CompileError::Program(problem) => format!("messageExpression instantiation failed: {problem}"),
    })?;
    if *program.ty() == Type::String {
        Ok(program)
    } else {
        Err("messageExpression must evaluate to a string".to_owned())
    }
}

fn compile(rule: Rule<'_>, shape: &Arc<Shape>) -> Compiled {
    let environment = environment(shape, rule.optional_old_self);
    let program = (!rule.rule.trim().is_empty()).then(|| compile_rule(rule.rule, &environment));
    let message_expression = Some(rule.message_expression).filter(|text| !text.is_empty());
    Compiled {
        uses_old_self: matches!(&program, Some(Ok(program)) if program.uses("oldSelf")),
        program,
        message_expression: message_expression.and_then(|text| compile_message(text, &environment).ok()),
        message_source: rule.message_expression.to_owned(),
        shown: if rule.message.is_empty() { rule.rule } else { rule.message }.trim().to_owned(),
        has_message: !rule.message.is_empty(),
        reason: match rule.reason {
            "FieldValueForbidden" => FieldErrorKind::Forbidden,
            "FieldValueRequired" => FieldErrorKind::Required,
            "FieldValueDuplicate" => FieldErrorKind::Duplicate,
            _ => FieldErrorKind::Invalid,
        },
        field_path: rule.field_path.to_owned(),
        optional_old_self: rule.optional_old_self,
    }
}

impl Compiled {
    fn judge<'a>(
        &'a self,
        subject: &Subject<'_>,
        variables: &Variables<'a>,
        budget: &mut Cost,
        verdict: &mut Verdict,
    ) {
        let invalid =
            |detail: String| FieldError::invalid(shown_path(subject.path), subject.value_type, detail);
        let program = match &self.program {
            None => return,
            Some(Err(error)) => return verdict.errors.push(invalid(format!("rule compile error: {error}"))),
            Some(Ok(program)) => program,
        };
        let shown = &self.shown;
        match program.evaluate(variables, budget) {
            Ok(Value::Bool(true)) => {}
            Ok(_) => self.refuse(subject, variables, budget, verdict),
            Err(EvalError::OutOfBudget) => verdict.end(subject, OUT_OF_BUDGET.to_owned()),
            Err(error @ EvalError::CostExceeded) => {
                verdict.end(subject, format!("'{error}': no further validation rules will be run due to call cost exceeds limit for rule: {shown}"));
            }
            Err(EvalError::Failed(error)) if error.starts_with("no such overload") => {
                let what =
                    "call arguments did not match a supported operator, function or macro signature for rule";
                verdict.errors.push(invalid(format!("'{error}': {what}: {shown}")));
            }
            Err(EvalError::Failed(error)) => {
                verdict.errors.push(invalid(format!("{error} evaluating rule: {shown}")))
            }
        }
    }

    /// The rule does not hold: makes the error, with the message that the rule has or computes.
    fn refuse<'a>(
        &'a self,
        subject: &Subject<'_>,
        variables: &Variables<'a>,
        budget: &mut Cost,
        verdict: &mut Verdict,
    ) {
        let whole = matches!(subject.value_type, "object" | "array");
        let mut kind = if whole && self.reason == FieldErrorKind::Invalid {
            FieldErrorKind::InvalidWhole
        } else {
            self.reason
        };
        let mut bad_value = if whole { None } else { Some(subject.value.clone()) };
        let detail = match self.message(variables, budget) {
            Message::Computed(message) => message,
            Message::Fixed if self.has_message => self.shown.clone(),
            Message::Fixed => format!("failed rule: {}", self.shown),
            Message::Ended(reason) => {
                verdict.stop = true;
                (kind, bad_value) = (FieldErrorKind::Invalid, Some(subject.value_type.into()));
                reason
            }
        };
        let detail = if kind == FieldErrorKind::Duplicate { String::new() } else { detail };
        if matches!(kind, FieldErrorKind::Forbidden | FieldErrorKind::Required) {
            bad_value = None;
        }
        let field = match (subject.path, self.field_path.as_str()) {
            (path, "") => shown_path(path).to_owned(),
            ("", below) => below.to_owned(),
            (path, below) => format!("{path}.{below}"),
        };
        let error = FieldError { kind, field, bad_value, detail };
        if subject.unchanged && !self.uses_old_self {
            verdict.warnings.push(error.to_string());
        } else {
            verdict.errors.push(error);
        }
    }

    fn message<'a>(&'a self, variables: &Variables<'a>, budget: &mut Cost) -> Message {
        let Some(program) = &self.message_expression else { return Message::Fixed };
        match program.evaluate(variables, budget) {
            Ok(Value::String(text)) => {
                let text = text.trim();
                let good = !text.is_empty() && text.len() <= limits::MESSAGE_BYTES && !text.contains('\n');
                if good { Message::Computed(text.to_owned()) } else { Message::Fixed }
            }
            Ok(_) | Err(EvalError::Failed(_)) => Message::Fixed,
            Err(EvalError::OutOfBudget) => {
                let reason = "messageExpression evaluation failed due to running out of cost budget, no further validation rules will be run";
                Message::Ended(reason.to_owned())
            }
            Err(EvalError::CostExceeded) => {
                let reason = "no further validation rules will be run due to call cost exceeds limit for messageExpression";
                Message::Ended(format!("{reason}: {:?}", self.message_source))
            }
        }
    }
}

enum Message {
    Computed(String),
    /// The rule's own message, or its expression.
    Fixed,
    /// A limit is reached.
    Ended(String),
}
