//! Represents a parsed body with its member order and duplicates intact.
//!
//! `serde_json::Value` loses both, and field validation has to report duplicates.

use std::collections::HashSet;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Number, Value};

use crate::limits;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Node {
    Null,
    Bool(bool),
    Number(Number),
    String(String),
    Array(Vec<Node>),
    Object(Vec<(String, Node)>),
}

impl Node {
    /// The word Go's JSON decoder has for this kind of value.
    pub(crate) fn go_word(&self) -> &'static str {
        match self {
            Node::Null => "null",
            Node::Bool(_) => "bool",
            Node::Number(_) => "number",
            Node::String(_) => "string",
            Node::Array(_) => "array",
            Node::Object(_) => "object",
        }
    }

    /// The last member of this name, as the last one wins.
    pub(crate) fn member(&self, name: &str) -> Option<&Node> {
        match self {
            Node::Object(members) => members.iter().rev().find(|(key, _)| key == name).map(|(_, node)| node),
            Node::Null | Node::Bool(_) | Node::Number(_) | Node::String(_) | Node::Array(_) => None,
        }
    }

    pub(crate) fn into_value(self) -> Value {
        match self {
            Node::Null => Value::Null,
            Node::Bool(flag) => Value::Bool(flag),
            Node::Number(number) => Value::Number(number),
            Node::String(text) => Value::String(text),
            Node::Array(items) => Value::Array(items.into_iter().map(Node::into_value).collect()),
            Node::Object(members) => Value::Object(
                members.into_iter().map(|(key, node)| (key, node.into_value())).collect::<Map<_, _>>(),
            ),
        }
    }

    /// Paths of members that occur more than once, for bodies without a schema; the first [`limits::COMPLAINTS`], or fewer
    /// if they are long.
    pub(crate) fn duplicates(&self) -> Vec<String> {
        let mut found = Duplicates::default();
        self.find_duplicates(&mut String::new(), &mut found);
        found.paths
    }

    fn find_duplicates(&self, path: &mut String, found: &mut Duplicates) {
        let length = path.len();
        match self {
            Node::Object(members) => {
                let mut seen = HashSet::with_capacity(members.len());
                for (key, node) in members {
                    push_member(path, key);
                    if !seen.insert(key.as_str()) {
                        found.add(path);
                    }
                    node.find_duplicates(path, found);
                    path.truncate(length);
                }
            }
            Node::Array(items) => {
                for (at, node) in items.iter().enumerate() {
                    path.push_str(&format!("[{at}]"));
                    node.find_duplicates(path, found);
                    path.truncate(length);
                }
            }
            Node::Null | Node::Bool(_) | Node::Number(_) | Node::String(_) => {}
        }
    }
}

#[derive(Default)]
struct Duplicates {
    paths: Vec<String>,
    told_bytes: usize,
}

impl Duplicates {
    fn add(&mut self, path: &str) {
        if self.paths.len() < limits::COMPLAINTS && self.told_bytes <= limits::TOLD_BYTES {
            self.told_bytes += path.len();
            self.paths.push(path.to_owned());
        }
    }
}

/// `spec` + `replicas` = `spec.replicas`
pub(crate) fn push_member(path: &mut String, key: &str) {
    if !path.is_empty() {
        path.push('.');
    }
    path.push_str(key);
}

impl From<Value> for Node {
    fn from(value: Value) -> Node {
        match value {
            Value::Null => Node::Null,
            Value::Bool(flag) => Node::Bool(flag),
            Value::Number(number) => Node::Number(number),
            Value::String(text) => Node::String(text),
            Value::Array(items) => Node::Array(items.into_iter().map(Node::from).collect()),
            Value::Object(members) => {
                Node::Object(members.into_iter().map(|(key, value)| (key, Node::from(value))).collect())
            }
        }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_none<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Node, D::Error> {
        Node::deserialize(deserializer)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Node, E> {
        Ok(Node::Bool(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Node, E> {
        Ok(Node::Number(number.into()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Node, E> {
        Ok(Node::Number(number.into()))
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<Node, E> {
        Number::from_f64(number).map(Node::Number).ok_or_else(|| E::custom("JSON has no infinity or NaN"))
    }

    fn visit_str<E>(self, text: &str) -> Result<Node, E> {
        Ok(Node::String(text.to_owned()))
    }

    fn visit_string<E>(self, text: String) -> Result<Node, E> {
        Ok(Node::String(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node, A::Error> {
        let mut nodes = Vec::new();
        while let Some(node) = items.next_element()? {
            nodes.push(node);
        }
        Ok(Node::Array(nodes))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Node, A::Error> {
        let mut members = Vec::new();
        while let Some((key, node)) = entries.next_entry::<Node, Node>()? {
            members.push((key_text(key).map_err(A::Error::custom)?, node));
        }
        Ok(Node::Object(members))
    }
}

/// YAML keys may be numbers and booleans; JSON has only strings.
pub(crate) fn key_text(key: Node) -> Result<String, String> {
    match key {
        Node::String(text) => Ok(text),
        Node::Number(number) => Ok(number.to_string()),
        Node::Bool(flag) => Ok(flag.to_string()),
        Node::Null | Node::Array(_) | Node::Object(_) => {
            Err(format!("unsupported map key of type {}", key.go_word()))
        }
    }
}
