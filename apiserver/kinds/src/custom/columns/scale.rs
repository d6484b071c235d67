//! The scale subresource: three paths into the object, and the `autoscaling/v1` Scale that they make.

use balsa_schema::error::FieldError;
use serde_json::{Map, Value, json};
use smol_str::SmolStr;

use crate::walk::text;

/// `subresources.scale` of one version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scale {
    /// `.spec.replicas`
    pub spec_replicas: SmolStr,
    pub status_replicas: SmolStr,
    /// Empty if there is none.
    pub label_selector: SmolStr,
}

impl Scale {
    /// Of an entry of `spec.versions`; None if it has no scale subresource.
    pub fn compile(version: &Value) -> Option<Scale> {
        let scale = version.pointer("/subresources/scale").filter(|scale| scale.is_object())?;
        let path = |name: &str| SmolStr::new(text(scale, name));
        Some(Scale {
            spec_replicas: path("/specReplicasPath"),
            status_replicas: path("/statusReplicasPath"),
            label_selector: path("/labelSelectorPath"),
        })
    }

    /// The Scale of an object. `spec.replicas` is None if the object does not say.
    /// The error tells which path leads to a value of the wrong type.
    pub fn read(&self, object: &Value) -> Result<(Value, Option<i64>), String> {
        let wanted = integer(object, &self.spec_replicas)?;
        let running = integer(object, &self.status_replicas)?.unwrap_or(0);
        let selector = self.selector(object)?;
        let mut metadata = Map::new();
        for name in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
            if let Some(value) = object["metadata"].get(name) {
                metadata.insert(name.to_owned(), value.clone());
            }
        }
        let mut scale = json!({
            "apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata,
            "spec": {}, "status": {"replicas": running},
        });
        if let Some(wanted) = wanted.filter(|wanted| *wanted != 0) {
            scale["spec"]["replicas"] = wanted.into();
        }
        if !selector.is_empty() {
            scale["status"]["selector"] = selector.into();
        }
        Ok((scale, wanted))
    }

    /// Writes `spec.replicas` of a Scale into the object.
    pub fn write(&self, object: &mut Value, replicas: i64) -> Result<(), String> {
        let mut at = object;
        for name in names(&self.spec_replicas) {
            let members = at.as_object_mut().ok_or_else(|| {
                format!(
                    "value cannot be set because {} is not a map[string]interface{{}}",
                    self.spec_replicas
                )
            })?;
            at = members.entry(name).or_insert_with(|| Value::Object(Map::new()));
        }
        *at = replicas.into();
        Ok(())
    }

    /// Complaints about the values that the paths lead to. A write through `status` is judged by its status alone.
    pub fn validate(&self, object: &Value, only_status: bool) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let paths = [&self.spec_replicas, &self.status_replicas];
        for path in paths.into_iter().skip(usize::from(only_status)) {
            let wrong = |value: i64, detail: String| FieldError::invalid(path.as_str(), value, detail);
            errors.extend(match integer(object, path) {
                Err(error) => Some(wrong(0, error)),
                Ok(Some(count)) if count < 0 => Some(wrong(count, "should be a non-negative integer".into())),
                Ok(Some(count)) if count > i64::from(i32::MAX) => {
                    Some(wrong(count, format!("should be less than or equal to {}", i32::MAX)))
                }
                Ok(_) => None,
            });
        }
        if let Err(error) = self.selector(object) {
            errors.push(FieldError::invalid(self.label_selector.as_str(), "", error));
        }
        errors
    }

    fn selector(&self, object: &Value) -> Result<String, String> {
        match self.label_selector.as_str() {
            "" => Ok(String::new()),
            path => match find(object, path)? {
                None => Ok(String::new()),
                Some(Value::String(selector)) => Ok(selector.clone()),
                Some(other) => Err(wrong_type(path, other, "string")),
            },
        }
    }
}

fn names(path: &str) -> impl Iterator<Item = &str> {
    path.strip_prefix('.').unwrap_or(path).split('.')
}

fn integer(object: &Value, path: &str) -> Result<Option<i64>, String> {
    match find(object, path)? {
        None => Ok(None),
        Some(value) => value.as_i64().map(Some).ok_or_else(|| wrong_type(path, value, "int64")),
    }
}

fn find<'v>(object: &'v Value, path: &str) -> Result<Option<&'v Value>, String> {
    let mut at = object;
    for name in names(path) {
        match at {
            Value::Null => return Ok(None),
            Value::Object(members) => match members.get(name) {
                Some(member) => at = member,
                None => return Ok(None),
            },
            other => return Err(wrong_type(path, other, "map[string]interface {}")),
        }
    }
    Ok(Some(at))
}

fn wrong_type(path: &str, value: &Value, expected: &str) -> String {
    let found = match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_i64() => "int64",
        Value::Number(_) => "float64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    };
    let shown = super::printed(value);
    format!("{path} accessor error: {shown} is of the type {found}, expected {expected}")
}
