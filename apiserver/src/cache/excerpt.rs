//! Parses some paths of a JSON object, and skips the rest.

use serde::Deserializer;
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};

pub(super) fn parse(json: &[u8], paths: &[&[&str]]) -> serde_json::Result<Value> {
    // The first attempt fails if something on the way to a path is no object.
    Paths(paths)
        .deserialize(&mut serde_json::Deserializer::from_slice(json))
        .or_else(|_| serde_json::from_slice(json))
}

struct Paths<'p>(&'p [&'p [&'p str]]);

impl<'de> DeserializeSeed<'de> for Paths<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Paths<'_> {
    type Value = Value;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut found = Map::new();
        while let Some(name) = members.next_key::<&str>()? {
            let below = Vec::from_iter(self.0.iter().filter(|path| path[0] == name).map(|path| &path[1..]));
            if below.is_empty() {
                members.next_value::<IgnoredAny>()?;
            } else if below.iter().any(|path| path.is_empty()) {
                found.insert(name.to_owned(), members.next_value()?);
            } else {
                found.insert(name.to_owned(), members.next_value_seed(Paths(&below))?);
            }
        }
        Ok(found.into())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_named_paths_are_always_there() {
        for (json, expected) in [
            (r#"{"a":{"b":[1],"c":2},"c":{"d":3},"b":4}"#, r#"{"a":{"b":[1]},"c":{"d":3}}"#),
            (r#"{"a":null,"c":1}"#, r#"{"a":null,"c":1}"#),
            (r#"{"\u0063":1}"#, r#"{"c":1}"#),
        ] {
            assert_eq!(super::parse(json.as_bytes(), &[&["a", "b"], &["c"]]).unwrap().to_string(), expected);
        }
    }
}
