//! Which requests a webhook is asked about: its `matchConditions`, CEL over a SubjectAccessReview.
//!
//! One that is false settles it, whatever the others say; else one that fails is a failure of the webhook.
//! Source: k8s.io/apiserver `pkg/authorization/cel` (behaviour and texts).

use std::sync::{Arc, LazyLock};

use balsa_cel::{self as cel, Cost, Environment, Program, Shape, Type, Variable, Variables};
use balsa_schema::error::FieldError;
use serde_json::{Map, Value, json};

/// Conditions of one webhook; stock value.
const MOST_CONDITIONS: usize = 64;

/// The type of `request`.
static REQUEST: LazyLock<Arc<Shape>> = LazyLock::new(|| {
    let text = json!({"type": "string"});
    let texts = json!({"type": "array", "items": text});
    let object = |fields: &[(&str, &Value)]| {
        let fields: Map<String, Value> =
            fields.iter().map(|(name, ty)| ((*name).to_owned(), (*ty).clone())).collect();
        json!({"type": "object", "properties": fields})
    };
    let requirement = object(&[("key", &text), ("operator", &text), ("values", &texts)]);
    let requirements = json!({"type": "array", "items": requirement});
    let selector = object(&[("rawSelector", &text), ("requirements", &requirements)]);
    let resource = object(&[
        ("namespace", &text),
        ("verb", &text),
        ("group", &text),
        ("version", &text),
        ("resource", &text),
        ("subresource", &text),
        ("name", &text),
        ("fieldSelector", &selector),
        ("labelSelector", &selector),
    ]);
    let extra = json!({"type": "object", "additionalProperties": texts});
    let spec = object(&[
        ("resourceAttributes", &resource),
        ("nonResourceAttributes", &object(&[("path", &text), ("verb", &text)])),
        ("user", &text),
        ("groups", &texts),
        ("extra", &extra),
        ("uid", &text),
    ]);
    Shape::declared(&spec, "kubernetes.SubjectAccessReviewSpec")
});

#[derive(Default)]
pub struct MatchConditions {
    conditions: Vec<(String, Program)>,
}

impl MatchConditions {
    /// All complaints, if there are any. `place` is the path of the webhook.
    pub fn compile(expressions: &[String], place: &str) -> Result<MatchConditions, Vec<FieldError>> {
        let list = format!("{place}.matchConditions");
        if expressions.len() > MOST_CONDITIONS {
            return Err(vec![FieldError::too_many(list, expressions.len(), MOST_CONDITIONS)]);
        }
        let environment = Environment::new().with("request", Variable::Shaped(REQUEST.clone()));
        let mut conditions: Vec<(String, Program)> = Vec::new();
        let mut errors = Vec::new();
        for (at, source) in expressions.iter().enumerate() {
            let field = format!("{list}[{at}].expression");
            if source.trim().is_empty() {
                errors.push(FieldError::required(field, ""));
                continue;
            }
            if expressions[..at].contains(source) {
                errors.push(FieldError::duplicate(field, source.as_str()));
                continue;
            }
            match Program::compile(source, &environment) {
                Err(why) => errors.push(FieldError::invalid(field, source.as_str(), why.to_string())),
                Ok(program) if *program.ty() != Type::Bool => {
                    let why = format!("must evaluate to bool but got {}", program.ty());
                    errors.push(FieldError::invalid(field, source.as_str(), why));
                }
                Ok(program) => conditions.push((source.clone(), program)),
            }
        }
        if errors.is_empty() { Ok(MatchConditions { conditions }) } else { Err(errors) }
    }

    /// Whether the webhook is to be asked; the error is that of a condition.
    pub fn matches(&self, spec: &Value) -> Result<bool, String> {
        if self.conditions.is_empty() {
            return Ok(true);
        }
        let request = completed(spec);
        cel::aside(|| {
            let variables = Variables::new().typed("request", &request, &REQUEST);
            let mut errors = Vec::new();
            for (source, program) in &self.conditions {
                let mut budget = Cost::new(cel::limits::PER_CALL_COST as i64);
                match program.evaluate(&variables, &mut budget) {
                    Ok(cel::Value::Bool(true)) => {}
                    Ok(cel::Value::Bool(false)) => return Ok(false),
                    Ok(other) => errors.push(format!(
                        "cel evaluation error: expression '{source}' eval result type should be bool but got {}",
                        other.type_name()
                    )),
                    Err(why) => errors.push(format!(
                        "cel evaluation error: expression '{source}' resulted in error: {why}"
                    )),
                }
            }
            match &errors[..] {
                [] => Ok(true),
                [one] => Err(one.clone()),
                many => Err(format!("[{}]", many.join(", "))),
            }
        })
    }
}

/// Expressions see every text and list, also empty ones.
fn completed(spec: &Value) -> Value {
    let mut spec = spec.clone();
    let mut fill = |place: &str, fields: &[&str], empty: Value| {
        if let Some(object) = spec.pointer_mut(place).and_then(Value::as_object_mut) {
            for field in fields {
                object.entry(*field).or_insert_with(|| empty.clone());
            }
        }
    };
    let resource = ["namespace", "verb", "group", "version", "resource", "subresource", "name"];
    fill("", &["user", "uid"], json!(""));
    fill("", &["groups"], json!([]));
    fill("", &["extra"], json!({}));
    fill("/resourceAttributes", &resource, json!(""));
    fill("/nonResourceAttributes", &["path", "verb"], json!(""));
    spec
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_false_condition_settles_it() {
        let matches = |expressions: &[&str], spec: Value| {
            let expressions: Vec<String> = expressions.iter().map(|text| (*text).to_owned()).collect();
            MatchConditions::compile(&expressions, "w").expect("valid").matches(&spec)
        };
        let pods = json!({"user": "jane", "resourceAttributes": {"resource": "pods", "verb": "list"}});
        let fails = "request.extra['a'][0] == 'b'";
        assert_eq!(matches(&[], pods.clone()), Ok(true));
        assert_eq!(
            matches(&["has(request.resourceAttributes)", "!('x' in request.groups)"], pods.clone()),
            Ok(true)
        );
        assert_eq!(matches(&[fails, "request.resourceAttributes.namespace == 'a'"], pods.clone()), Ok(false));
        assert_eq!(
            matches(&[fails], pods),
            Err(format!("cel evaluation error: expression '{fails}' resulted in error: no such key: a"))
        );
    }

    #[test]
    fn wrong_conditions_are_told_with_their_place() {
        let expressions = ["request.user".to_owned(), "request.usr == 'x'".to_owned(), String::new()];
        let errors = MatchConditions::compile(&expressions, "authorizers[0]").err().expect("refused");
        let places: Vec<_> = errors.iter().map(|error| error.field.as_str()).collect();
        let place = |at| format!("authorizers[0].matchConditions[{at}].expression");
        assert_eq!(places, [place(0), place(1), place(2)]);
        assert_eq!(errors[0].detail, "must evaluate to bool but got string");
    }
}
