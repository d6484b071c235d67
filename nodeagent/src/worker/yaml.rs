//! Decodes a YAML manifest through a tree that remembers how each scalar was written.
//!
//! A JSON value would not do, because only the field's type tells that an unquoted `1.10` or `yes` is a string. Decoding a pod
//! directly would compile the YAML library's decoder once for each of its 140 structs.

use std::fmt;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{
    self, Deserialize, DeserializeOwned, Deserializer, IntoDeserializer, MapAccess, SeqAccess, Visitor,
};
use serde_saphyr::{NonFiniteFloatPolicy, Spanned};

use crate::limits;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Invalid(String),
    #[error("{message} at line {line}")]
    InvalidAt { message: String, line: u64 },
}

impl de::Error for Error {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Invalid(message.to_string())
    }
}

pub fn decode<T: DeserializeOwned>(source: &str) -> Result<T, Error> {
    // The parser's offsets do not count a byte order mark.
    let source = source.trim_start_matches('\u{feff}');
    T::deserialize(Cursor { node: &parse(source)?, source })
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    let options = serde_saphyr::options! {
        legacy_octal_numbers: true,
        // A commit such as 12e4567 looks like an infinite number.
        non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
        // Otherwise more than 32 comment lines after a key are refused.
        emit_comments: false,
        budget: serde_saphyr::budget! { max_depth: limits::MANIFEST_DEPTH },
    };
    serde_saphyr::from_str_with_options(text, options).map_err(|error| match error.without_snippet() {
        serde_saphyr::Error::MultipleDocuments { .. } => de::Error::custom(
            "it has several documents, but a static pod's file has one Pod and nothing else",
        ),
        _ => de::Error::custom(error),
    })
}

enum Node {
    Null,
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Text(String),
    List(Vec<Spanned<Node>>),
    Map(Vec<(String, Spanned<Node>)>),
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("YAML")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
        Ok(Node::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
        Ok(Node::Signed(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
        Ok(Node::Unsigned(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
        Ok(Node::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Node, E> {
        Ok(Node::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect::<Result<_, _>>().map(Node::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Node, A::Error> {
        std::iter::from_fn(|| members.next_entry().transpose()).collect::<Result<_, _>>().map(Node::Map)
    }
}

/// A node, and the document in which it was written.
#[derive(Clone, Copy)]
struct Cursor<'a> {
    node: &'a Spanned<Node>,
    source: &'a str,
}

impl<'a> Cursor<'a> {
    /// The text of a scalar that the parser took for a number or a boolean.
    fn spelling(self) -> Option<&'a str> {
        let span = self.node.defined.span();
        let start = usize::try_from(span.byte_offset()?).ok()?;
        let written = self.source.get(start..)?.get(..usize::try_from(span.byte_len()?).ok()?)?;
        match &self.node.value {
            Node::Bool(_) | Node::Signed(_) | Node::Unsigned(_) | Node::Float(_) => Some(written),
            Node::Text(_) | Node::Null | Node::List(_) | Node::Map(_) => None,
        }
    }

    fn items(self, items: &'a [Spanned<Node>]) -> impl SeqAccess<'a, Error = Error> {
        SeqDeserializer::new(items.iter().map(move |node| Cursor { node, ..self }))
    }

    fn members(self, members: &'a [(String, Spanned<Node>)]) -> impl MapAccess<'a, Error = Error> {
        MapDeserializer::new(members.iter().map(move |(key, node)| (key.as_str(), Cursor { node, ..self })))
    }

    /// An error gets the line of the innermost node.
    fn locate<T>(self, result: Result<T, Error>) -> Result<T, Error> {
        match result {
            Err(Error::Invalid(message)) => {
                Err(Error::InvalidAt { message, line: self.node.referenced.line() })
            }
            result => result,
        }
    }

    /// The value of a quoted number or boolean.
    fn unquoted<T: DeserializeOwned>(self) -> Option<T> {
        let Node::Text(text) = &self.node.value else { return None };
        parse(text).ok()
    }
}

impl<'a> IntoDeserializer<'a, Error> for Cursor<'a> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'a> Deserializer<'a> for Cursor<'a> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        self.locate(match &self.node.value {
            Node::Null => visitor.visit_unit(),
            Node::Bool(value) => visitor.visit_bool(*value),
            Node::Signed(value) => visitor.visit_i64(*value),
            Node::Unsigned(value) => visitor.visit_u64(*value),
            Node::Float(value) => visitor.visit_f64(*value),
            Node::Text(value) => visitor.visit_str(value),
            Node::List(items) => visitor.visit_seq(self.items(items)),
            Node::Map(members) => visitor.visit_map(self.members(members)),
        })
    }

    fn deserialize_string<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.spelling() {
            Some(text) => self.locate(visitor.visit_str(text)),
            None => self.deserialize_any(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.unquoted() {
            Some(value) => visitor.visit_bool(value),
            None => self.deserialize_any(visitor),
        }
    }

    fn deserialize_i64<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.unquoted() {
            Some(value) => self.locate(visitor.visit_i64(value)),
            None => self.deserialize_any(visitor),
        }
    }

    fn deserialize_i32<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        if matches!(self.node.value, Node::Null) { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'a>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, Error> {
        if matches!(self.node.value, Node::Null) {
            visitor.visit_map(self.members(&[]))
        } else {
            self.deserialize_any(visitor)
        }
    }

    serde::forward_to_deserialize_any! {
        <V: Visitor<'a>>
        i8 i16 u8 u16 u32 u64 f32 f64 char str bytes byte_buf unit unit_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use k8s_openapi::api::core::v1::{ContainerPort, Pod};
    use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

    use super::*;

    const VALUES: &str = "1;-1;+1;1.10;0644;0x1f;1_000;089;12e4567;1e3;.INF;.nan;'.inf';99999999999999999999;yes;No;true;'true';\"80\";~;;'';é;\
        !!str x;100m;2027-01-01T00:00:00Z;[1];{name: 1.0, other: [2]}";
    const DOCUMENTS: [&str; 5] = [
        "a: @",
        "\u{feff}# größe\r\né: @  # note\r\n",
        "{a: @ , b: @}",
        "a: &x @\nb: *x",
        "<<: {a: @}\nb:\n  @\n",
    ];

    fn compare<T: DeserializeOwned + PartialEq + fmt::Debug>(text: &str) {
        let direct = parse::<BTreeMap<String, T>>(text).ok();
        assert_eq!(decode(text).ok(), direct, "{text:?} as {}", std::any::type_name::<T>());
    }

    #[test]
    fn each_type_of_field_reads_what_the_library_reads_directly() {
        for text in VALUES.split(';').flat_map(|value| DOCUMENTS.map(|document| document.replace('@', value)))
        {
            compare::<Option<String>>(&text);
            compare::<String>(&text);
            compare::<i32>(&text);
            compare::<bool>(&text);
            compare::<Quantity>(&text);
            compare::<IntOrString>(&text);
            compare::<Time>(&text);
            compare::<ContainerPort>(&text);
        }
    }

    #[test]
    fn an_error_names_the_line_of_the_wrong_value() {
        let error = decode::<Pod>("spec:\n  containers:\n  - name: a\n    args: oops\n").unwrap_err();
        assert_eq!(error.to_string(), "invalid type: string \"oops\", expected a sequence at line 4");
    }

    #[test]
    fn several_documents_are_refused_in_our_words() {
        let error = decode::<Pod>("kind: Pod\n---\nkind: Pod\n").unwrap_err();
        assert!(error.to_string().starts_with("it has several documents"), "{error}");
    }

    #[test]
    fn deep_nesting_is_an_error() {
        for (open, close) in [("- ", ""), ("? ", ""), ("[", "]"), ("{a: ", "}"), ("{<<: ", "}")] {
            let text = format!("other:\n  {}{{}}{}", open.repeat(100), close.repeat(100));
            let error = decode::<Pod>(&text).unwrap_err();
            assert!(error.to_string().contains("depth"), "{open}: {error}");
        }
    }
}
