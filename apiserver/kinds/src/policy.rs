//! Compiles and validates the expressions of admission policies and webhooks.

use std::collections::BTreeSet;

use balsa_cel::admission::environment;
use balsa_cel::{self as cel, Environment, Program, Type, Variable};
use balsa_machinery::names::qualified;
use balsa_schema::error::{FieldError, FieldErrorKind};
use serde_json::Value;

use crate::walk::{items, text};

/// Ends the names of admission policies and webhook configurations that the API server loads from files.
pub const STATIC_SUFFIX: &str = ".static.k8s.io";

/// Upstream's bound for the `valueExpression` of an audit annotation.
const AUDIT_EXPRESSION_BYTES: usize = 5 * 1024;

pub struct Policy {
    pub name: String,
    pub constraints: Value,
    /// What is wrong with the policy refuses requests.
    pub fails: bool,
    /// `apiVersion` and `kind`.
    pub param_kind: Option<(String, String)>,
    /// Each can use those before it, as `variables.name`.
    pub variables: Vec<(String, Compiled)>,
    pub match_conditions: Vec<Compiled>,
    pub validations: Vec<Validation>,
    pub audit_annotations: Vec<(String, Compiled)>,
    pub mutations: Vec<Mutation>,
    /// It is run again if the object changes after it.
    pub wants_changes: bool,
}

pub struct Compiled {
    pub source: String,
    pub program: Result<Program, String>,
}

pub struct Validation {
    pub expression: Compiled,
    pub message: String,
    pub message_expression: Option<Compiled>,
    pub reason: String,
}

/// The `patchType` of a mutation: its expression returns a partial object to apply, or JSON Patch operations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PatchType {
    ApplyConfiguration,
    JsonPatch,
}

pub struct Mutation {
    pub patch_type: PatchType,
    pub expression: Compiled,
}

impl PatchType {
    fn of(mutation: &Value) -> Option<PatchType> {
        match text(mutation, "/patchType") {
            "ApplyConfiguration" => Some(PatchType::ApplyConfiguration),
            "JSONPatch" => Some(PatchType::JsonPatch),
            _ => None,
        }
    }

    /// The member of a mutation that holds the expression.
    fn member(self) -> &'static str {
        match self {
            PatchType::ApplyConfiguration => "applyConfiguration",
            PatchType::JsonPatch => "jsonPatch",
        }
    }
}

impl Compiled {
    /// Compiles an expression that must have one of the types.
    pub fn new(source: &str, environment: &Environment, wanted: &[Type]) -> Compiled {
        let program = Program::compile(source, environment).map_err(|error| error.to_string());
        let program = program.and_then(|program| {
            if wanted.is_empty() || wanted.contains(program.ty()) {
                return Ok(program);
            }
            let names: Vec<String> = wanted
                .iter()
                .map(|ty| if *ty == Type::Null { "null_type".to_owned() } else { ty.to_string() })
                .collect();
            Err(match &names[..] {
                [only] => format!("must evaluate to {only} but got {}", program.ty()),
                names => format!("must evaluate to one of [{}] but got {}", names.join(" "), program.ty()),
            })
        });
        Compiled { source: source.to_owned(), program }
    }
}

/// What is wrong with the expressions of a policy, each with its place.
pub fn policy_complaints(written: &Value) -> Vec<FieldError> {
    let policy = Policy::compile(written);
    // Match conditions cannot use variables.
    let conditions = items(written, "/spec/matchConditions");
    let mut errors = condition_complaints(conditions, "spec.matchConditions", policy.param_kind.is_some());
    let mut look = |list: &str, at: usize, field: &str, compiled: &Compiled| {
        let (path, source) = (format!("spec.{list}[{at}].{field}"), compiled.source.trim());
        errors.push(match &compiled.program {
            _ if source.is_empty() && field == "messageExpression" => {
                FieldError::invalid(path, compiled.source.as_str(), "must be non-empty if specified")
            }
            _ if source.is_empty() => FieldError::required(path, format!("{field} is not specified")),
            _ if source.len() > AUDIT_EXPRESSION_BYTES && field == "valueExpression" => FieldError::required(
                path,
                format!("must not exceed {AUDIT_EXPRESSION_BYTES} bytes in length"),
            ),
            Err(why) => FieldError::invalid(path, compiled.source.as_str(), why.as_str()),
            Ok(_) => return,
        });
    };
    let variables = policy.variables.iter().enumerate();
    variables.for_each(|(at, (_, variable))| look("variables", at, "expression", variable));
    for (at, validation) in policy.validations.iter().enumerate() {
        look("validations", at, "expression", &validation.expression);
        if let Some(message) = &validation.message_expression {
            look("validations", at, "messageExpression", message);
        }
    }
    let annotations = policy.audit_annotations.iter().enumerate();
    annotations.for_each(|(at, (_, value))| look("auditAnnotations", at, "valueExpression", value));
    let typed = items(written, "/spec/mutations").iter().enumerate();
    let typed = typed.filter(|(_, mutation)| PatchType::of(mutation).is_some());
    for ((at, written), mutation) in typed.zip(&policy.mutations) {
        let member = mutation.patch_type.member();
        if written[member].is_object() {
            look("mutations", at, &format!("{member}.expression"), &mutation.expression);
        }
    }
    errors
}

/// Validates the match conditions of a webhook or a policy.
fn condition_complaints(conditions: &[Value], path: &str, has_params: bool) -> Vec<FieldError> {
    const MOST: usize = 64;
    let mut errors = Vec::new();
    if conditions.len() > MOST {
        let detail = format!("must have at most {MOST} items");
        let bad_value = Some(conditions.len().into());
        errors.push(FieldError { kind: FieldErrorKind::TooMany, field: path.to_owned(), bad_value, detail });
    }
    let environment = environment(has_params, true);
    let mut names = BTreeSet::new();
    for (at, condition) in conditions.iter().enumerate() {
        let (name, expression) = (text(condition, "/name"), text(condition, "/expression").trim());
        let path = |field: &str| format!("{path}[{at}].{field}");
        if expression.is_empty() {
            errors.push(FieldError::required(path("expression"), ""));
        } else if let Err(why) = Compiled::new(expression, &environment, &[Type::Bool]).program {
            errors.push(FieldError::invalid(path("expression"), expression, why));
        }
        if name.is_empty() {
            errors.push(FieldError::required(path("name"), ""));
            continue;
        }
        errors.extend(qualified(name).into_iter().map(|why| FieldError::invalid(path("name"), name, why)));
        if !names.insert(name) {
            errors.push(FieldError::duplicate(path("name"), name));
        }
    }
    errors
}

impl Mutation {
    /// None if its type is missing; that is refused when the policy is written.
    fn compile(mutation: &Value, environment: &Environment) -> Option<Mutation> {
        let patch_type = PatchType::of(mutation)?;
        let wanted = match patch_type {
            PatchType::ApplyConfiguration => cel::object_type(),
            PatchType::JsonPatch => cel::patches_type(),
        };
        let source = mutation[patch_type.member()]["expression"].as_str().unwrap_or_default();
        let environment = environment.clone().with_patches();
        Some(Mutation { patch_type, expression: Compiled::new(source.trim(), &environment, &[wanted]) })
    }
}

impl Policy {
    pub fn compile(policy: &Value) -> Policy {
        let spec = &policy["spec"];
        let list = |name: &str| spec[name].as_array().map(Vec::as_slice).unwrap_or_default();
        let param_kind = spec["paramKind"].as_object().map(|_| {
            (text(spec, "/paramKind/apiVersion").to_owned(), text(spec, "/paramKind/kind").to_owned())
        });
        let mut plain = environment(param_kind.is_some(), false);
        let mut full = environment(param_kind.is_some(), true);
        let mut variables = Vec::new();
        for variable in list("variables") {
            let name = text(variable, "/name");
            let compiled = Compiled::new(text(variable, "/expression"), &full, &[]);
            let ty = compiled.program.as_ref().map_or(Type::Dyn, |program| program.ty().clone());
            let path = format!("variables.{name}");
            (plain, full) =
                (plain.with(&path, Variable::Typed(ty.clone())), full.with(&path, Variable::Typed(ty)));
            variables.push((path, compiled));
        }
        let validations = list("validations").iter().map(|validation| Validation {
            expression: Compiled::new(text(validation, "/expression"), &full, &[Type::Bool]),
            message: text(validation, "/message").trim().to_owned(),
            message_expression: Some(text(validation, "/messageExpression"))
                .filter(|source| !source.is_empty())
                .map(|source| Compiled::new(source, &plain, &[Type::String])),
            reason: text(validation, "/reason").to_owned(),
        });
        let annotations = list("auditAnnotations").iter().map(|annotation| {
            (
                text(annotation, "/key").to_owned(),
                Compiled::new(text(annotation, "/valueExpression"), &full, &[Type::String, Type::Null]),
            )
        });
        let conditions = list("matchConditions")
            .iter()
            .map(|condition| Compiled::new(text(condition, "/expression"), &full, &[Type::Bool]));
        Policy {
            name: text(policy, "/metadata/name").to_owned(),
            constraints: spec["matchConstraints"].clone(),
            fails: text(spec, "/failurePolicy") != "Ignore",
            match_conditions: conditions.collect(),
            validations: validations.collect(),
            audit_annotations: annotations.collect(),
            mutations: list("mutations")
                .iter()
                .filter_map(|mutation| Mutation::compile(mutation, &full))
                .collect(),
            wants_changes: text(spec, "/reinvocationPolicy") == "IfNeeded",
            param_kind,
            variables,
        }
    }
}

/// What is wrong with the match conditions of a webhook, which is at `path` in its configuration.
pub fn webhook_complaints(hook: &Value, path: &str) -> Vec<FieldError> {
    condition_complaints(items(hook, "/matchConditions"), &format!("{path}.matchConditions"), false)
}
