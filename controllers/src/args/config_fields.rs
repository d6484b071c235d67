//! Translates fields of a KubeControllerManagerConfiguration into flags, by the table in `config-fields.txt`.
//!
//! Go's fields have no JSON names, so their case does not matter. A field that is null or empty is unset.

use balsa_base::flags::duration;
use serde_json::{Map, Value};

pub struct Field {
    pub path: &'static str,
    /// Empty if stock has no flag for the field.
    pub flag: &'static str,
    /// Stock's defaults, which count as unset, separated by spaces.
    defaults: &'static str,
    /// Why a field without a flag takes no other value.
    refusal: &'static str,
}

/// The values below the known sections, each with its dotted path.
pub fn flatten<'a>(prefix: &str, section: &'a Map<String, Value>) -> Vec<(String, &'a Value)> {
    let mut values = Vec::new();
    for (name, value) in section {
        let below = format!("{prefix}{name}.");
        let is_section = Field::all().any(|field| {
            field.path.get(..below.len()).is_some_and(|start| start.eq_ignore_ascii_case(&below))
        });
        match value {
            Value::Object(fields) if is_section => values.extend(flatten(&below, fields)),
            Value::Null if is_section => {}
            _ => values.push((format!("{prefix}{name}"), value)),
        }
    }
    values
}

impl Field {
    pub fn all() -> impl Iterator<Item = Field> {
        include_str!("config-fields.txt").lines().filter(|line| !line.starts_with('#')).map(|line| {
            let mut columns = line.split('|').map(str::trim);
            let [path, flag, defaults, refusal] = std::array::from_fn(|_| columns.next().unwrap_or_default());
            Field { path, flag, defaults, refusal }
        })
    }

    pub fn find(path: &str) -> Option<Field> {
        Self::all().find(|field| field.path.eq_ignore_ascii_case(path))
    }

    /// `--flag=value`, or `None` if the value leaves the field unset.
    pub fn word(&self, value: &Value) -> Result<Option<String>, String> {
        let text = text(value);
        if text.is_empty() || self.defaults.split(' ').any(|default| is_same(default, &text)) {
            Ok(None)
        } else if self.flag.is_empty() {
            Err(format!("{value} is not supported: {}", self.refusal))
        } else if value.is_object() {
            Err(format!("it has no fields: give it the value of --{}", self.flag))
        } else {
            Ok(Some(format!("--{}={text}", self.flag)))
        }
    }
}

fn is_same(default: &str, text: &str) -> bool {
    default == text || duration::parse(default).is_ok_and(|default| duration::parse(text) == Ok(default))
}

/// A value as a flag spells it. An object, such as a group with a resource, becomes its values with slashes between them.
fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(","),
        Value::Object(fields) => {
            fields.values().map(text).filter(|text| !text.is_empty()).collect::<Vec<_>>().join("/")
        }
    }
}
