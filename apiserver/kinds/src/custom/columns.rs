//! What a definition picks out of its objects by path: printer columns, selectable fields, the scale subresource.
//!
//! Everything is compiled from one entry of `spec.versions`. Paths that cannot be read were accepted by the stock server,
//! so they are no errors here either: a table ends before their column, a field is empty.

mod json_path;
mod scale;

#[cfg(test)]
mod columns_test;

use jiff::Timestamp;
use serde_json::{Value, json};
use smol_str::SmolStr;

use crate::table::human;
use crate::walk::{int, items, text};

pub use json_path::JsonPath;
pub use scale::Scale;

/// The columns of one version.
#[derive(Debug)]
pub struct Columns(Box<[Column]>);

#[derive(Debug)]
struct Column {
    name: SmolStr,
    /// `string`, `integer`, `number`, `boolean`, `date`.
    kind: SmolStr,
    format: SmolStr,
    description: Box<str>,
    /// 0 is always shown, more only with `-o wide`.
    priority: i64,
    path: JsonPath,
}

impl Columns {
    /// Of an entry of `spec.versions`. Without columns of its own a kind prints its age.
    pub fn compile(version: &Value) -> Columns {
        let stated = items(version, "/additionalPrinterColumns");
        let age = json!({
            "name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp",
            "description": "When the object was created.",
        });
        let all = if stated.is_empty() { std::slice::from_ref(&age) } else { stated };
        Columns(all.iter().map_while(Column::compile).collect())
    }

    /// `columnDefinitions` of a table, the name included.
    pub fn definitions(&self) -> Value {
        let name = json!({
            "name": "Name", "type": "string", "format": "name", "priority": 0,
            "description": "Name of the object, unique among its kind in its namespace.",
        });
        let others = self.0.iter().map(|column| {
            json!({
                "name": column.name, "type": column.kind, "format": column.format,
                "description": column.description, "priority": column.priority,
            })
        });
        Value::Array(std::iter::once(name).chain(others).collect())
    }

    /// As many cells as definitions. What an object does not have is null.
    pub fn cells(&self, object: &Value, now: Timestamp) -> Vec<Value> {
        let name = Value::from(text(object, "/metadata/name"));
        std::iter::once(name).chain(self.0.iter().map(|column| column.cell(object, now))).collect()
    }
}

impl Column {
    fn compile(column: &Value) -> Option<Column> {
        let written = text(column, "/jsonPath");
        let description = match text(column, "/description") {
            "" => format!("Custom resource definition column (in JSONPath format): {written}"),
            stated => stated.to_owned(),
        };
        Some(Column {
            name: text(column, "/name").into(),
            kind: text(column, "/type").into(),
            format: text(column, "/format").into(),
            description: description.into(),
            priority: int(column, "/priority").unwrap_or(0),
            path: JsonPath::parse(written).ok()?,
        })
    }

    fn cell(&self, object: &Value, now: Timestamp) -> Value {
        let found = self.path.find(object).unwrap_or_default();
        let Some(value) = found.first() else { return Value::Null };
        match (self.kind.as_str(), &**value) {
            ("string", value) => Value::from(printed(value)),
            ("integer", Value::Number(number)) => {
                let whole = number.as_i64().or_else(|| number.as_f64().map(|float| float as i64));
                whole.map_or(Value::Null, Value::from)
            }
            ("number", Value::Number(_)) | ("boolean", Value::Bool(_)) => (**value).clone(),
            ("date", Value::String(instant)) => Value::from(age(instant, now)),
            _ => Value::Null,
        }
    }
}

fn age(instant: &str, now: Timestamp) -> String {
    match instant.parse::<Timestamp>() {
        Ok(then) => human(now.as_second() - then.as_second()),
        Err(_) if instant.is_empty() => "<unknown>".to_owned(),
        Err(_) => "<invalid>".to_owned(),
    }
}

/// As Go prints the value of an interface.
fn printed(value: &Value) -> String {
    match value {
        Value::Null => "<no value>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Number(_) => super::schema::number_text(value),
        Value::Bool(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

/// The fields that a version offers to field selectors, besides those of every kind.
#[derive(Debug, Default)]
pub struct SelectableFields(Box<[(SmolStr, Option<JsonPath>)]>);

impl SelectableFields {
    /// Of an entry of `spec.versions`.
    pub fn compile(version: &Value) -> SelectableFields {
        let field = |field: &Value| {
            let path = text(field, "/jsonPath");
            (SmolStr::new(path.trim_start_matches('.')), JsonPath::parse(path).ok())
        };
        SelectableFields(items(version, "/selectableFields").iter().map(field).collect())
    }

    /// `spec.host`
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    /// Every field with its value; an absent one is empty.
    pub fn values<'a>(&'a self, object: &Value) -> Vec<(&'a str, String)> {
        let value = |path: &JsonPath| {
            let found = path.find(object).ok()?;
            found.first().filter(|value| !value.is_null()).map(|value| printed(value))
        };
        let named = |(name, path): &'a (SmolStr, Option<JsonPath>)| {
            (name.as_str(), path.as_ref().and_then(value).unwrap_or_default())
        };
        self.0.iter().map(named).collect()
    }
}
