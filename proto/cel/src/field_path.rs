//! Parses the `fieldPath` of a rule and the `jsonPath` of a selectable field.
//!
//! `.spec.labels['a.b']` names fields, and the keys of maps. Source: k8s.io/apiextensions-apiserver 0.36
//! pkg/apiserver/schema/cel (ValidFieldPath).

use serde_json::Value as Json;

/// Where a path leads.
#[derive(Debug)]
pub struct Found<'s> {
    /// The names of fields and keys on the way.
    pub names: Vec<String>,
    /// `spec.labels[a.b]`: how errors show it.
    pub shown: String,
    pub schema: &'s Json,
}

const NO_FIELD: &str = "does not refer to a valid field";
const ENDED: &str = "unexpected end of JSON path";

/// Follows a path from the schema of the value that it starts at. `brackets` says whether `['name']` may be used.
pub fn follow<'s>(path: &str, schema: &'s Json, brackets: bool) -> Result<Found<'s>, String> {
    let mut found = Found { names: Vec::new(), shown: String::new(), schema };
    let mut rest = path;
    while !rest.is_empty() {
        match token(&mut rest) {
            Some("[") if !brackets => return Err("array notation is not allowed".to_owned()),
            Some("[") => {
                let quoted = token(&mut rest).ok_or(ENDED)?;
                let inside = quoted.strip_prefix('\'').and_then(|inside| inside.strip_suffix('\''));
                let inside =
                    inside.ok_or_else(|| format!("expected single quoted string but got {quoted}"))?;
                found.step(&unescape(inside)?)?;
                match token(&mut rest).ok_or(ENDED)? {
                    "]" => {}
                    other => return Err(format!("expected ] but got {other}")),
                }
            }
            Some(".") => found.step(token(&mut rest).ok_or(ENDED)?)?,
            other => return Err(format!("expected [ or . but got: {}", other.unwrap_or_default())),
        }
    }
    Ok(found)
}

impl Found<'_> {
    fn step(&mut self, name: &str) -> Result<(), String> {
        let fields = self.schema["properties"].as_object().filter(|fields| !fields.is_empty());
        if let Some(fields) = fields {
            self.schema = fields.get(name).ok_or(NO_FIELD)?;
            if !self.shown.is_empty() {
                self.shown.push('.');
            }
            self.shown += name;
        } else {
            self.schema =
                self.schema.get("additionalProperties").filter(|each| each.is_object()).ok_or(NO_FIELD)?;
            self.shown = format!("{}[{name}]", self.shown);
        }
        self.names.push(name.to_owned());
        Ok(())
    }
}

/// Takes a delimiter, a quoted text with its quotes, or what is between delimiters.
fn token<'p>(rest: &mut &'p str) -> Option<&'p str> {
    let first = rest.chars().next()?;
    let end = match first {
        '.' | '[' | ']' => 1,
        '\'' => {
            let bytes = rest.as_bytes();
            (1..bytes.len())
                .find(|at| bytes[*at] == b'\'' && bytes[at - 1] != b'\\')
                .map_or(rest.len(), |at| at + 1)
        }
        _ => rest.find(['.', '[', ']']).unwrap_or(rest.len()),
    };
    let (token, after) = rest.split_at(end);
    *rest = after;
    Some(token)
}

fn unescape(text: &str) -> Result<String, String> {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(char) = chars.next() {
        if char != '\\' {
            out.push(char);
            continue;
        }
        // A backslash at the end stands for itself.
        out.push(match chars.next() {
            None => '\\',
            Some('a') => '\x07',
            Some('b') => '\x08',
            Some('f') => '\x0c',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            Some('v') => '\x0b',
            Some(char @ ('\'' | '\\')) => char,
            Some(other) => return Err(format!("invalid string literal: invalid escape char \\{other}")),
        });
    }
    Ok(out)
}
