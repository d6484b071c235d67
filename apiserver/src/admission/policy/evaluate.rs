//! One policy, one binding, one parameter: runs the expressions and sorts what they say by the binding's actions.

use std::collections::BTreeMap;

use balsa_cel::admission::{NAMESPACE, REQUEST};
use balsa_cel::{Asked, Cost, EvalError, Question, Value, Variables, limits};
use balsa_kinds::policy::{Compiled, Policy, Validation};
use serde_json::{Value as Json, json};

use super::{Binding, Findings};
use crate::admission::request::Request;

pub(super) const OUT_OF_BUDGET: &str =
    "validation failed due to running out of cost budget, no further validation rules will be run";
/// Bytes of an audit annotation; what is beyond is cut off.
const ANNOTATION_BYTES: usize = 10 * 1024;

static NULL: Json = Json::Null;

/// Why there is no value.
pub(super) enum Failure {
    /// One expression has none; the next ones are run.
    Expression(String),
    /// The budget is spent.
    End,
}

/// `annotations` collects the values of each key over all bindings.
pub(super) fn judge(
    policy: &Policy,
    binding: &Binding,
    request: &Request<'_>,
    param: &Json,
    findings: &mut Findings,
    annotations: &mut BTreeMap<String, Vec<String>>,
) {
    let asked = request.describe();
    let namespace = namespace_of(request);
    let variables = variables_of(policy, request, param, &asked, &namespace);
    match match_conditions(&policy.match_conditions, &variables) {
        Ok(true) => {}
        Ok(false) => return,
        Err(error) if policy.fails => return refuse(policy, binding, 0, &error, "Invalid", findings),
        Err(_) => return,
    }
    let mut budget = Cost::new(limits::PER_OBJECT_COST);
    let mut decisions = Vec::new();
    for validation in &policy.validations {
        match run(&validation.expression, &variables, &mut budget) {
            Ok(Value::Bool(true)) => decisions.push(None),
            Ok(_) => decisions.push(Some((None, validation))),
            Err(Failure::Expression(error)) => {
                decisions.push(policy.fails.then_some((Some(error), validation)))
            }
            Err(Failure::End) if policy.fails => {
                return refuse(policy, binding, 0, OUT_OF_BUDGET, "Invalid", findings);
            }
            Err(Failure::End) => return,
        }
    }
    for (index, (error, validation)) in
        decisions.into_iter().enumerate().filter_map(|(index, decision)| Some((index, decision?)))
    {
        // The reason of a validation is for its refusals, not for errors in its expression.
        let reason =
            if validation.reason.is_empty() || error.is_some() { "Invalid" } else { &validation.reason };
        let message = error.unwrap_or_else(|| message(validation, &variables, &mut budget));
        refuse(policy, binding, index, &message, reason, findings);
    }
    annotate(policy, binding, &variables, findings, annotations);
}

pub(super) fn variables_of<'a>(
    policy: &'a Policy,
    request: &Request<'a>,
    param: &'a Json,
    asked: &'a Json,
    namespace: &'a Json,
) -> Variables<'a> {
    let mut variables = known(request, param, asked, namespace);
    for (name, compiled) in &policy.variables {
        variables = match &compiled.program {
            Ok(program) => variables.computed(name, program),
            Err(error) => {
                let short = name.trim_start_matches("variables.");
                variables.broken(
                    name,
                    EvalError::Failed(format!("composited variable \"{short}\" fails to compile: {error}")),
                )
            }
        };
    }
    variables
}

/// A validation does not hold, or cannot be decided: each action of the binding does its part.
fn refuse(
    policy: &Policy,
    binding: &Binding,
    index: usize,
    message: &str,
    reason: &str,
    findings: &mut Findings,
) {
    let actions = binding.spec["validationActions"].as_array().map(Vec::as_slice).unwrap_or_default();
    for action in actions.iter().filter_map(Json::as_str) {
        match action {
            "Deny" => findings.deny(policy, Some(binding), message, reason),
            "Warn" => findings.warnings.push(format!(
                "Validation failed for ValidatingAdmissionPolicy '{}' with binding '{}': {message}",
                policy.name, binding.name
            )),
            "Audit" => {
                let failure = json!([{
                    "message": message, "policy": policy.name, "binding": binding.name, "expressionIndex": index, "validationActions": actions,
                }]);
                let key = "validation.policy.admission.k8s.io/validation_failure";
                findings.audit_annotations.entry(key.to_owned()).or_insert_with(|| failure.to_string());
            }
            _ => {}
        }
    }
}

fn annotate<'a>(
    policy: &'a Policy,
    binding: &Binding,
    variables: &Variables<'a>,
    findings: &mut Findings,
    annotations: &mut BTreeMap<String, Vec<String>>,
) {
    let mut budget = Cost::new(limits::PER_OBJECT_COST);
    for (key, expression) in &policy.audit_annotations {
        let text = match run_text(expression, variables, &mut budget) {
            Ok(text) => text,
            Err(error) => {
                if policy.fails {
                    findings.deny(policy, Some(binding), &error, "Invalid");
                }
                continue;
            }
        };
        let text = text.trim();
        let mut end = text.len().min(ANNOTATION_BYTES);
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        let values = annotations.entry(format!("{}/{key}", policy.name)).or_default();
        if end > 0 && !values.iter().any(|known| *known == text[..end]) {
            values.push(text[..end].to_owned());
        }
    }
    annotations.retain(|_, values| !values.is_empty());
}

/// What every expression can name.
fn known<'a>(request: &Request<'a>, param: &'a Json, asked: &'a Json, namespace: &'a Json) -> Variables<'a> {
    let resource = Question {
        group: request.form.group.into(),
        resource: request.form.resource.into(),
        subresource: request.subresource.into(),
        namespace: request.namespace.into(),
        name: request.name.into(),
        ..Question::default()
    };
    Variables::new()
        .data("object", request.object.unwrap_or(&NULL))
        .data("oldObject", request.old_object.unwrap_or(&NULL))
        .data("params", param)
        .typed("request", asked, &REQUEST)
        .typed("namespaceObject", namespace, &NAMESPACE)
        .value("authorizer", Asked::start(request.authorizer.clone()))
        .value("authorizer.requestResource", Asked::resource(request.authorizer.clone(), resource))
}

/// Whether the match conditions of a webhook hold.
pub fn conditions_of_webhook(conditions: &[Compiled], request: &Request<'_>) -> Result<bool, String> {
    let asked = request.describe();
    match_conditions(conditions, &known(request, &NULL, &asked, &NULL))
}

pub(super) fn run<'a>(
    expression: &'a Compiled,
    variables: &Variables<'a>,
    budget: &mut Cost,
) -> Result<Value<'a>, Failure> {
    let program = expression
        .program
        .as_ref()
        .map_err(|error| Failure::Expression(format!("compilation error: {error}")))?;
    program.evaluate(variables, budget).map_err(|error| match error {
        EvalError::OutOfBudget => Failure::End,
        error => {
            Failure::Expression(format!("expression '{}' resulted in error: {error}", expression.source))
        }
    })
}

/// A text, or an empty one for null.
fn run_text<'a>(
    expression: &'a Compiled,
    variables: &Variables<'a>,
    budget: &mut Cost,
) -> Result<String, String> {
    match run(expression, variables, budget) {
        Ok(Value::String(text)) => Ok(String::from(&*text)),
        Ok(_) => Ok(String::new()),
        Err(Failure::Expression(error)) => Err(error),
        Err(Failure::End) => Err(OUT_OF_BUDGET.to_owned()),
    }
}

fn message<'a>(validation: &'a Validation, variables: &Variables<'a>, budget: &mut Cost) -> String {
    let computed = validation
        .message_expression
        .as_ref()
        .and_then(|expression| run_text(expression, variables, budget).ok());
    let computed = computed.map(|text| text.trim().to_owned());
    let usable = computed
        .filter(|text| !text.is_empty() && text.len() <= limits::MESSAGE_BYTES && !text.contains('\n'));
    let fixed = Some(validation.message.clone()).filter(|text| !text.is_empty());
    usable.or(fixed).unwrap_or_else(|| format!("failed expression: {}", validation.expression.source.trim()))
}

/// Whether all conditions hold. One that is false decides, whatever became of the others.
pub(super) fn match_conditions<'a>(
    conditions: &'a [Compiled],
    variables: &Variables<'a>,
) -> Result<bool, String> {
    let mut budget = Cost::new(limits::MATCH_CONDITIONS_COST);
    let mut errors = Vec::new();
    for condition in conditions {
        match run(condition, variables, &mut budget) {
            Ok(Value::Bool(false)) => return Ok(false),
            Ok(_) => {}
            Err(Failure::Expression(error)) => errors.push(error),
            Err(Failure::End) => return Err(OUT_OF_BUDGET.to_owned()),
        }
    }
    match &errors[..] {
        [] => Ok(true),
        [only] => Err(only.clone()),
        _ => Err(format!("[{}]", errors.join(", "))),
    }
}

/// `namespaceObject`: the parts of a namespace that policies may see. A namespace is in none.
pub(super) fn namespace_of(request: &Request<'_>) -> Json {
    let own = request.namespace_object.filter(|_| !request.is_namespace());
    own.map_or(Json::Null, |namespace| {
        json!({"metadata": namespace["metadata"], "spec": namespace["spec"], "status": namespace["status"]})
    })
}
