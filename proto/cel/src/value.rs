//! Defines the values of CEL.
//! Data stays where it is: a list or map of JSON is a reference with its [`Shape`], and an element
//! becomes a value when it is looked at.

pub mod authz;
pub mod formatted;
mod opaque;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use serde_json::Value as Json;

pub use self::opaque::{Format, Opaque, Pattern, Url};
use super::error::{EvalError, failed};
use super::shape::{Kind, ListKind, Shape};

/// `'a` is the life of the variables and of the program, whose texts are borrowed too.
#[derive(Clone, Debug)]
pub enum Value<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(Text<'a>),
    Bytes(Arc<[u8]>),
    /// In nanoseconds.
    Duration(i64),
    Timestamp(jiff::Timestamp),
    List(List<'a>),
    Map(Map<'a>),
    Message(Message<'a>),
    Optional(Option<Arc<Value<'a>>>),
    Type(&'static str),
    Opaque(Opaque),
}

#[derive(Clone, Debug)]
pub enum Text<'a> {
    Borrowed(&'a str),
    Owned(Arc<str>),
}

#[derive(Clone, Debug)]
pub struct List<'a> {
    pub items: Items<'a>,
    pub kind: &'a ListKind,
    /// Levels of lists, maps and optionals that were made by the expression, with this one.
    pub depth: u16,
}

#[derive(Clone, Debug)]
pub enum Items<'a> {
    Json(&'a [Json], &'a Shape),
    Values(Arc<Vec<Value<'a>>>),
}

#[derive(Clone, Debug)]
pub enum Map<'a> {
    Json(&'a serde_json::Map<String, Json>, &'a Shape),
    /// With its depth, as in [`List`].
    Values(Arc<BTreeMap<Key<'a>, Value<'a>>>, u16),
}

pub const OBJECT: &str = "Object";
pub const JSON_PATCH: &str = "JSONPatch";

#[derive(Clone, Debug)]
pub struct Message<'a> {
    pub name: Arc<str>,
    pub fields: Arc<BTreeMap<Key<'a>, Value<'a>>>,
    /// As that of a list.
    pub depth: u16,
}

/// Keys of maps. Numbers are equal across types.
#[derive(Clone, Debug)]
pub enum Key<'a> {
    Bool(bool),
    Int(i64),
    Uint(u64),
    String(Text<'a>),
}

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Text::Borrowed(text) => text,
            Text::Owned(text) => text,
        }
    }
}

impl<'a> Value<'a> {
    /// The value that `json` is for a schema.
    pub fn of(json: &'a Json, shape: &'a Shape) -> Result<Value<'a>, EvalError> {
        let invalid =
            |wanted: &str| Err(failed(format!("invalid data, expected {wanted}, got {}", type_word(json))));
        Ok(match (&shape.kind, json) {
            (_, Json::Null) if shape.nullable => Value::Null,
            (_, Json::Null) => return Err(failed("invalid data, got null for schema with nullable=false")),
            (Kind::Dyn, _) => return Ok(Value::untyped(json)),
            (Kind::IntOrString, Json::String(_) | Json::Number(_)) => return Ok(Value::untyped(json)),
            (Kind::IntOrString, _) => {
                return Err(failed(
                    "invalid data, expected XIntOrString value to be either a string or integer",
                ));
            }
            (Kind::Bool, Json::Bool(bool)) => Value::Bool(*bool),
            (Kind::Int, Json::Number(number)) => match whole(number) {
                Some(int) => Value::Int(int),
                None => return invalid("int"),
            },
            (Kind::Double, Json::Number(number)) => Value::Double(number.as_f64().unwrap_or(f64::NAN)),
            (Kind::String, Json::String(text)) => Value::String(Text::Borrowed(text)),
            (Kind::Bytes, Json::String(text)) => formatted::bytes(text)?,
            (Kind::Duration, Json::String(text)) => formatted::duration(text)?,
            (Kind::Date, Json::String(text)) => formatted::date(text)?,
            (Kind::Timestamp, Json::String(text)) => formatted::timestamp(text)?,
            (Kind::List(items, kind), Json::Array(elements)) => {
                Value::List(List { items: Items::Json(elements, items), kind, depth: 0 })
            }
            (Kind::Map(_) | Kind::Domains(_) | Kind::Object(_), Json::Object(members)) => {
                Value::Map(Map::Json(members, shape))
            }
            (Kind::Attribute, _) => attribute(json)?,
            (Kind::Quantity, _) => match balsa_machinery::json::quantity(json) {
                Some(quantity) => Value::Opaque(Opaque::Quantity(quantity)),
                None => return invalid("quantity"),
            },
            (Kind::Bool, _) => return invalid("bool"),
            (Kind::Int, _) => return invalid("int"),
            (Kind::Double, _) => return invalid("float"),
            (Kind::List(..), _) => {
                return Err(failed(
                    "invalid data, expected an array for the provided schema with type=array",
                ));
            }
            (Kind::Map(_) | Kind::Domains(_) | Kind::Object(_), _) => {
                return Err(failed("invalid data, expected a map for the provided schema with type=object"));
            }
            (Kind::String | Kind::Bytes | Kind::Duration | Kind::Date | Kind::Timestamp, _) => {
                return invalid("string");
            }
        })
    }

    fn untyped(json: &'a Json) -> Value<'a> {
        match json {
            Json::Null => Value::Null,
            Json::Bool(bool) => Value::Bool(*bool),
            Json::Number(number) => match number.as_i64() {
                Some(int) => Value::Int(int),
                None => Value::Double(number.as_f64().unwrap_or(f64::NAN)),
            },
            Json::String(text) => Value::String(Text::Borrowed(text)),
            Json::Array(elements) => Value::List(List {
                items: Items::Json(elements, Shape::any()),
                kind: &ListKind::Atomic,
                depth: 0,
            }),
            Json::Object(members) => Value::Map(Map::Json(members, Shape::any())),
        }
    }

    pub fn text(text: impl Into<Arc<str>>) -> Value<'a> {
        Value::String(Text::Owned(text.into()))
    }

    pub fn list(values: Vec<Value<'a>>) -> Value<'a> {
        let depth = above(values.iter());
        Value::List(List { items: Items::Values(Arc::new(values)), kind: &ListKind::Atomic, depth })
    }

    pub fn map(values: BTreeMap<Key<'a>, Value<'a>>) -> Value<'a> {
        let depth = above(values.values());
        Value::Map(Map::Values(Arc::new(values), depth))
    }

    pub fn optional(value: Value<'a>) -> Value<'a> {
        Value::Optional(Some(Arc::new(value)))
    }

    /// See [`List::depth`]. Code that nests values checks it against a limit, since comparing, printing and dropping them recurse.
    pub fn depth(&self) -> u16 {
        match self {
            Value::List(list) => list.depth,
            Value::Map(Map::Values(_, depth)) => *depth,
            Value::Message(message) => message.depth,
            Value::Optional(Some(value)) => value.depth().saturating_add(1),
            _ => 0,
        }
    }

    /// The result of `type(value)`.
    pub fn type_name(&self) -> &'static str {
        match self {
            Value::Null => "null_type",
            Value::Bool(_) => "bool",
            Value::Int(_) => "int",
            Value::Uint(_) => "uint",
            Value::Double(_) => "double",
            Value::String(_) => "string",
            Value::Bytes(_) => "bytes",
            Value::Duration(_) => "google.protobuf.Duration",
            Value::Timestamp(_) => "google.protobuf.Timestamp",
            Value::List(_) => "list",
            Value::Map(_) => "map",
            Value::Message(message) => message.type_name(),
            Value::Optional(_) => "optional_type",
            Value::Type(_) => "type",
            Value::Opaque(opaque) => opaque.type_name(),
        }
    }

    /// The name in errors for a value that no loop can go over.
    pub fn go_type(&self) -> &'static str {
        match self {
            Value::Null => "types.Null",
            Value::Bool(_) => "types.Bool",
            Value::Int(_) => "types.Int",
            Value::Uint(_) => "types.Uint",
            Value::Double(_) => "types.Double",
            Value::String(_) => "types.String",
            Value::Bytes(_) => "types.Bytes",
            Value::Duration(_) => "types.Duration",
            Value::Timestamp(_) => "types.Timestamp",
            _ => self.type_name(),
        }
    }

    /// The length of a text or of bytes; 0 for anything else.
    pub(crate) fn text_bytes(&self) -> u64 {
        match self {
            Value::String(text) => text.len() as u64,
            Value::Bytes(bytes) => bytes.len() as u64,
            Value::Optional(Some(value)) => value.text_bytes(),
            _ => 0,
        }
    }

    /// Characters, bytes, items or entries; 1 for anything else. Costs are counted by it.
    pub fn size(&self) -> u64 {
        match self {
            Value::String(text) => chars(text) as u64,
            Value::Bytes(bytes) => bytes.len() as u64,
            Value::List(list) => list.len() as u64,
            Value::Map(map) => map.len() as u64,
            Value::Optional(Some(value)) => value.size(),
            Value::Opaque(opaque) => opaque.size(),
            _ => 1,
        }
    }
}

fn above<'v, 'a: 'v>(values: impl Iterator<Item = &'v Value<'a>>) -> u16 {
    values.map(Value::depth).max().unwrap_or(0).saturating_add(1)
}

/// Code points of `text`.
pub fn chars(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.chars().count() }
}

/// A number without a fraction, as an `int`.
fn whole(number: &serde_json::Number) -> Option<i64> {
    number.as_i64().or_else(|| {
        number.as_f64().filter(|float| float.fract() == 0.0 && float.abs() < 9.2e18).map(|float| float as i64)
    })
}

fn type_word(json: &Json) -> &'static str {
    match json {
        Json::Null => "<nil>",
        Json::Bool(_) => "bool",
        Json::Number(number) if number.is_i64() => "int64",
        Json::Number(_) => "float64",
        Json::String(_) => "string",
        Json::Array(_) => "[]interface {}",
        Json::Object(_) => "map[string]interface {}",
    }
}

impl<'a> List<'a> {
    pub fn len(&self) -> usize {
        match &self.items {
            Items::Json(elements, _) => elements.len(),
            Items::Values(values) => values.len(),
        }
    }

    pub fn get(&self, index: usize) -> Option<Result<Value<'a>, EvalError>> {
        match &self.items {
            Items::Json(elements, shape) => elements.get(index).map(|element| Value::of(element, shape)),
            Items::Values(values) => values.get(index).cloned().map(Ok),
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = Result<Value<'a>, EvalError>> + '_ {
        (0..self.len()).filter_map(|index| self.get(index))
    }
}

impl<'a> Map<'a> {
    pub fn len(&self) -> usize {
        match self {
            Map::Json(members, _) => members.len(),
            Map::Values(values, _) => values.len(),
        }
    }

    /// The value of a key; None if it is not there. A field that is null is not there.
    pub fn get(&self, key: &Key<'a>) -> Option<Result<Value<'a>, EvalError>> {
        match self {
            Map::Values(values, _) => values.get(key).cloned().map(Ok),
            Map::Json(members, shape) => {
                let Key::String(name) = key else { return None };
                match &shape.kind {
                    Kind::Map(each) => members.get(&**name).map(|member| Value::of(member, each)),
                    Kind::Domains(each) => Some(match members.get(&**name) {
                        Some(member) => Value::of(member, each),
                        None => Ok(Value::map(BTreeMap::new())),
                    }),
                    Kind::Object(object) => {
                        let field = object.field(name)?;
                        let member = members.get(&field.name).filter(|member| !member.is_null())?;
                        Some(Value::of(member, &field.shape))
                    }
                    _ => members.get(&**name).map(|member| Value::of(member, Shape::any())),
                }
            }
        }
    }

    /// All keys that can be read.
    pub fn keys(&self) -> Vec<Key<'a>> {
        match self {
            Map::Values(values, _) => values.keys().cloned().collect(),
            Map::Json(members, shape) => match &shape.kind {
                Kind::Object(object) => {
                    let there = object.fields.iter().filter(|(_, field)| members.contains_key(&field.name));
                    there.map(|(name, _)| Key::String(Text::Borrowed(name))).collect()
                }
                _ => members.keys().map(|name| Key::String(Text::Borrowed(name))).collect(),
            },
        }
    }
}

impl<'a> Key<'a> {
    /// The key that a value is, if it can be one. Doubles without a fraction find whole numbers.
    pub fn of(value: &Value<'a>) -> Option<Key<'a>> {
        match value {
            Value::Bool(bool) => Some(Key::Bool(*bool)),
            Value::Int(int) => Some(Key::Int(*int)),
            Value::Uint(uint) => Some(Key::Uint(*uint)),
            Value::Double(double) if double.fract() == 0.0 && double.abs() < 9.2e18 => {
                Some(Key::Int(*double as i64))
            }
            Value::String(text) => Some(Key::String(text.clone())),
            _ => None,
        }
    }

    pub fn value(self) -> Value<'a> {
        match self {
            Key::Bool(bool) => Value::Bool(bool),
            Key::Int(int) => Value::Int(int),
            Key::Uint(uint) => Value::Uint(uint),
            Key::String(text) => Value::String(text),
        }
    }

    fn rank(&self) -> (u8, i128, &str) {
        match self {
            Key::Bool(bool) => (0, i128::from(*bool), ""),
            Key::Int(int) => (1, i128::from(*int), ""),
            Key::Uint(uint) => (1, i128::from(*uint), ""),
            Key::String(text) => (2, 0, text),
        }
    }
}

impl PartialEq for Key<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.rank() == other.rank()
    }
}

impl Eq for Key<'_> {}

impl PartialOrd for Key<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key<'_> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.rank().cmp(&other.rank())
    }
}

impl<'a> Message<'a> {
    pub fn new(name: Arc<str>, fields: BTreeMap<Key<'a>, Value<'a>>) -> Message<'a> {
        let depth = above(fields.values());
        Message { name, fields: Arc::new(fields), depth }
    }

    pub fn type_name(&self) -> &'static str {
        if &*self.name == JSON_PATCH { JSON_PATCH } else { OBJECT }
    }

    pub fn as_map(&self) -> Map<'a> {
        Map::Values(self.fields.clone(), self.depth)
    }
}

/// Reads an attribute of a device.
fn attribute(json: &Json) -> Result<Value<'_>, EvalError> {
    if let Some(version) = json["version"].as_str() {
        let version = version.parse().map_err(|error| failed(format!("parse semantic version: {error}")))?;
        return Ok(Value::Opaque(Opaque::Semver(Arc::new(version))));
    }
    let value = ["int", "bool", "string"].iter().find_map(|ty| json.get(ty));
    Value::of(value.ok_or_else(|| failed("unsupported attribute value"))?, Shape::any())
}
