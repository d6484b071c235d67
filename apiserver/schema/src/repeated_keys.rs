//! Finds duplicate keys in a YAML document.
//!
//! Only read again when a body is known to repeat some, so that no other one pays for places.

use std::collections::HashSet;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_saphyr::Spanned;

use super::body;
use super::node::{Node, key_text};
use crate::limits;

/// `line 9: key "foo" already set in map`, in the order of the document; the first [`limits::COMPLAINTS`], or fewer if
/// they are long.
pub(crate) fn complaints(yaml: &[u8]) -> Vec<String> {
    // It was read before, by the same rules.
    body::read_yaml::<Repeated>(yaml).map(|repeated| repeated.0).unwrap_or_default()
}

#[derive(Default)]
struct Repeated(Vec<String>);

impl Repeated {
    fn add(&mut self, complaints: impl IntoIterator<Item = String>) {
        let mut told = self.0.iter().map(String::len).sum::<usize>();
        for complaint in complaints {
            if self.0.len() == limits::COMPLAINTS || told > limits::TOLD_BYTES {
                return;
            }
            told += complaint.len();
            self.0.push(complaint);
        }
    }
}

impl<'de> Deserialize<'de> for Repeated {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Keys)
    }
}

struct Keys;

impl<'de> Visitor<'de> for Keys {
    type Value = Repeated;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("YAML")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Repeated, A::Error> {
        let (mut found, mut seen) = (Repeated::default(), HashSet::new());
        while let Some((key, value)) = members.next_entry::<Node, Spanned<Repeated>>()? {
            let key = key_text(key).map_err(A::Error::custom)?;
            found.add(value.value.0);
            if seen.contains(&key) {
                found.add([format!("line {}: key {key:?} already set in map", value.referenced.line())]);
            }
            seen.insert(key);
        }
        Ok(found)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Repeated, A::Error> {
        let mut found = Repeated::default();
        while let Some(item) = items.next_element::<Repeated>()? {
            found.add(item.0);
        }
        Ok(found)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }

    fn visit_i64<E>(self, _: i64) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }

    fn visit_u64<E>(self, _: u64) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }

    fn visit_f64<E>(self, _: f64) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }

    fn visit_str<E>(self, _: &str) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }

    fn visit_unit<E>(self) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }

    fn visit_none<E>(self) -> Result<Repeated, E> {
        Ok(Repeated::default())
    }
}
