//! Field selectors: `metadata.name=web,status.phase!=Running`.
//!
//! Only equality exists. Which fields a kind offers is the kind's business; this is the text and the match.

/// A conjunction of (in)equalities on dotted field paths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldSelector {
    terms: Vec<Term>,
}

/// One `field=value` or `field!=value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Term {
    pub field: String,
    pub value: String,
    /// True for `!=`.
    pub negated: bool,
}

/// Why a field selector was refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("invalid selector: '{0}'; can't understand '{1}'")]
pub struct ParseError(String, String);

impl FieldSelector {
    /// Parses the query-parameter form; `\,`, `\=` and `\\` are literals in a value.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let mut terms = Vec::new();
        for part in split_unescaped(text).iter().filter(|part| !part.is_empty()) {
            let refuse = || ParseError(text.to_owned(), part.clone());
            // The first operator counts.
            let (field, value) = part.split_once('=').ok_or_else(refuse)?;
            let (field, value, negated) = match field.strip_suffix('!') {
                Some(field) => (field, value, true),
                None => (field, value.strip_prefix('=').unwrap_or(value), false),
            };
            terms.push(Term { field: field.to_owned(), value: unescape(value).ok_or_else(refuse)?, negated });
        }
        Ok(Self { terms })
    }

    /// One equality more; the value is taken as it is.
    pub fn and(mut self, field: &str, value: &str) -> Self {
        self.terms.push(Term { field: field.to_owned(), value: value.to_owned(), negated: false });
        self
    }

    pub fn is_everything(&self) -> bool {
        self.terms.is_empty()
    }

    pub fn terms(&self) -> &[Term] {
        &self.terms
    }

    /// Gives fields other names; `None` leaves one as it is.
    pub fn rename(&mut self, name: impl Fn(&str) -> Option<&'static str>) {
        for term in &mut self.terms {
            if let Some(name) = name(&term.field) {
                term.field = name.to_owned();
            }
        }
    }

    /// The value that `field` must have, if the selector pins it; lets a list be served by one key.
    pub fn required_value(&self, field: &str) -> Option<&str> {
        self.terms.iter().find(|term| !term.negated && term.field == field).map(|term| term.value.as_str())
    }

    /// Whether an object is selected; a field that the object lacks counts as empty.
    pub fn matches_with<'a>(&self, lookup: impl Fn(&str) -> Option<&'a str>) -> bool {
        self.terms.iter().all(|term| (lookup(&term.field).unwrap_or("") == term.value) != term.negated)
    }
}

/// A value as it is written in a selector.
pub fn escape(value: &str) -> String {
    value.replace('\\', r"\\").replace(',', r"\,").replace('=', r"\=")
}

fn split_unescaped(text: &str) -> Vec<String> {
    let mut parts = vec![String::new()];
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let last = parts.last_mut().expect("parts starts with one element and never shrinks");
        match character {
            ',' => parts.push(String::new()),
            '\\' => {
                last.push('\\');
                last.extend(characters.next());
            }
            other => last.push(other),
        }
    }
    parts
}

/// `None` for an `=` that is not escaped, and for an escape of another character.
fn unescape(value: &str) -> Option<String> {
    let mut plain = String::with_capacity(value.len());
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        plain.push(match character {
            '\\' => characters.next().filter(|escaped| matches!(escaped, '\\' | ',' | '='))?,
            '=' => return None,
            other => other,
        });
    }
    Some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(selector: &str, field: &str, value: &str) -> bool {
        let selector = FieldSelector::parse(selector).expect("selector of a test parses");
        selector.matches_with(|name| (name == field).then_some(value))
    }

    #[test]
    fn matches_equality_and_its_negation() {
        assert!(matches("", "metadata.name", "web"));
        assert!(matches("metadata.name=web", "metadata.name", "web"));
        assert!(!matches("metadata.name!=web", "metadata.name", "web"));
        assert!(matches("spec.nodeName=", "metadata.name", "web"));
        assert!(matches(r"reason=a\,b", "reason", "a,b"));
    }

    #[test]
    fn refuses_a_term_without_exactly_one_operator_or_with_an_unknown_escape() {
        for text in ["metadata.name", "a=b!=c", "a=b=c", "a!==b", r"a=\b", r"a=b\"] {
            assert!(FieldSelector::parse(text).is_err(), "{text}");
        }
    }
}
