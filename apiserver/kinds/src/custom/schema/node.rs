//! The compiled form: one arena of nodes per schema, in which equal nodes are one.
//!
//! Descriptions, titles and examples are not here: only published documents need them. Names of fields are numbers
//! in the order of their text, so that the fields of a node are searched without comparing strings.

use serde_json::Value;
use smol_str::SmolStr;

use super::format::Format;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(in crate::custom) struct NameId(pub(super) u32);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::custom) struct NodeId(pub(super) u32);

/// `type`
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub(in crate::custom) enum Kind {
    /// Not stated.
    #[default]
    Open,
    Object,
    Array,
    String,
    Integer,
    Number,
    Boolean,
}

impl Kind {
    pub(super) fn parse(word: &str) -> Kind {
        match word {
            "object" => Kind::Object,
            "array" => Kind::Array,
            "string" => Kind::String,
            "integer" => Kind::Integer,
            "number" => Kind::Number,
            "boolean" => Kind::Boolean,
            _ => Kind::Open,
        }
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            Kind::Open => "",
            Kind::Object => "object",
            Kind::Array => "array",
            Kind::String => "string",
            Kind::Integer => "integer",
            Kind::Number => "number",
            Kind::Boolean => "boolean",
        }
    }
}

/// `additionalProperties`: what is known of members that are no fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub(in crate::custom) enum Rest {
    #[default]
    Absent,
    /// `false`
    Refused,
    /// `true`
    Free,
    Each(NodeId),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub(in crate::custom) struct Node {
    pub(super) kind: Kind,
    pub(super) nullable: bool,
    pub(super) int_or_string: bool,
    /// `x-kubernetes-preserve-unknown-fields`
    pub(super) preserve: bool,
    /// `x-kubernetes-embedded-resource`
    pub(super) embedded: bool,
    pub(super) rest: Rest,
    pub(super) items: Option<NodeId>,
    /// Ordered by name.
    pub(super) fields: Box<[(NameId, NodeId)]>,
    /// Only what the schema says.
    pub(super) facts: Box<[Fact]>,
}

/// A keyword with its value.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(in crate::custom) enum Fact {
    Default(Box<Value>),
    /// `x-kubernetes-list-type: set`
    Set,
    /// `x-kubernetes-list-type: map`, with its keys in the order of the schema.
    ListMap(Box<[NameId]>),
    Rules(Box<[Rule]>),

    Format(Format),
    Pattern(Box<str>),
    MaxLength(i64),
    MinLength(i64),
    MultipleOf(Float),
    Maximum(Float),
    MaximumIsExclusive,
    Minimum(Float),
    MinimumIsExclusive,
    MaxItems(i64),
    MinItems(i64),
    MaxProperties(i64),
    MinProperties(i64),
    Required(Box<[NameId]>),
    Enum(Box<[Value]>),
    AllOf(Box<[NodeId]>),
    AnyOf(Box<[NodeId]>),
    OneOf(Box<[NodeId]>),
    Not(NodeId),
}

/// A number of the schema; compared by its bits, so that nodes can be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::custom) struct Float(u64);

impl Float {
    pub(super) fn new(number: f64) -> Float {
        Float(number.to_bits())
    }

    pub(super) fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

/// One entry of `x-kubernetes-validations`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Rule {
    /// The CEL expression.
    pub rule: SmolStr,
    pub message: SmolStr,
    pub message_expression: SmolStr,
    /// `FieldValueInvalid` unless stated.
    pub reason: SmolStr,
    /// Where below the value the error is reported: `names`, `labels[a.b]`.
    pub field_path: SmolStr,
    /// `oldSelf` is an optional, and the rule also runs without an old value.
    pub optional_old_self: bool,
}
