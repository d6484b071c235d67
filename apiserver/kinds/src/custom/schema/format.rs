//! Formats of strings and numbers: the ones that the stock server checks. It ignores all others, with a warning when the
//! definition is written.

mod address;
mod code;
mod time;

use serde_json::Value;

use crate::walk::{flag, text};

/// A known format.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Format {
    /// Index in [`TEXT`]; beyond it for numbers.
    check: u8,
    /// As the schema spells it: dashes do not count.
    written: Box<str>,
}

/// A format by its name, and whether a text has it.
type TextFormat = (&'static str, fn(&str) -> bool);

/// What a text must be like.
const TEXT: &[TextFormat] = &[
    ("bsonobjectid", code::object_id),
    ("uri", balsa_cel::is_request_uri),
    ("email", address::email),
    ("hostname", address::host_name),
    ("ipv4", address::ipv4),
    ("ipv6", address::ipv6),
    ("cidr", address::cidr),
    ("mac", address::mac),
    ("uuid", |text| code::uuid(text, None)),
    ("uuid3", |text| code::uuid(text, Some('3'))),
    ("uuid4", |text| code::uuid(text, Some('4'))),
    ("uuid5", |text| code::uuid(text, Some('5'))),
    ("isbn", |text| code::isbn10(text) || code::isbn13(text)),
    ("isbn10", code::isbn10),
    ("isbn13", code::isbn13),
    ("creditcard", code::credit_card),
    ("ssn", code::social_security),
    ("hexcolor", code::hex_color),
    ("rgbcolor", code::rgb_color),
    ("byte", code::base64),
    ("password", |_| true),
    ("date", time::date),
    ("duration", time::duration),
    ("datetime", time::date_time),
    ("k8sshortname", |text| balsa_machinery::names::dns_label(text).is_empty()),
    ("k8slongname", |text| balsa_machinery::names::dns_subdomain(text).is_empty()),
];

const OF_INTEGERS: &[&str] = &["int32", "int64"];
const OF_NUMBERS: &[&str] = &["float", "double"];
const NUMERIC: u8 = u8::MAX;

impl Format {
    /// The format of a schema, if it is one that is checked for values of its type.
    pub(super) fn of(schema: &Value) -> Option<Format> {
        let written = text(schema, "/format");
        // A number or string counts as neither.
        let kind = if flag(schema, "/x-kubernetes-int-or-string") { "" } else { text(schema, "/type") };
        let check = match kind {
            "" | "string" => {
                let name = written.replace('-', "");
                TEXT.iter().position(|(known, _)| *known == name)? as u8
            }
            "integer" => OF_INTEGERS.contains(&written).then_some(NUMERIC)?,
            "number" => OF_NUMBERS.contains(&written).then_some(NUMERIC)?,
            _ => return None,
        };
        Some(Format { check, written: written.into() })
    }

    pub(super) fn written(&self) -> &str {
        &self.written
    }

    pub(super) fn is_for_text(&self) -> bool {
        self.check != NUMERIC
    }

    pub(super) fn accepts(&self, text: &str) -> bool {
        TEXT.get(usize::from(self.check)).is_none_or(|(_, accepts)| accepts(text))
    }
}

/// Formats that the schema names and nothing checks, in the order of the schema.
pub(in crate::custom) fn unrecognized(schema: &Value) -> Vec<&str> {
    let written = text(schema, "/format");
    let mut found = Vec::new();
    if !written.is_empty() && Format::of(schema).is_none() {
        found.push(written);
    }
    found.extend(super::compile::below(schema).flat_map(unrecognized));
    found
}

#[cfg(test)]
mod format_test;
