//! What came of judging a value: complaints, and how much of the schema it matched.
//!
//! The count decides which branch of `anyOf` and `oneOf` is told about when none fits, so it is kept exactly as
//! the stock validator keeps it. A complaint with the same text as another one is dropped, and so are
//! all after the first [`limits::COMPLAINTS`].

use balsa_schema::error::{FieldError, FieldErrorKind};
use serde_json::Value;

use super::number::{json_text, quoted};
use crate::limits;

#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) complaints: Vec<Complaint>,
    pub(super) matches: u32,
}

#[derive(Debug)]
pub(super) struct Complaint {
    /// `spec.replicas`, `.spec`, or None if the complaint is about a combination of schemas.
    path: Option<String>,
    /// `spec.replicas in body must be of type integer: "string"`
    message: String,
    what: What,
}

#[derive(Debug)]
enum What {
    Required,
    NotInEnum { value: Value, allowed: Vec<Value> },
    TooLong { most: i64 },
    TooMany { found: usize, most: i64 },
    Type { found: String },
    Invalid { value: Value },
}

pub(super) fn one(complaint: Complaint) -> Outcome {
    Outcome { complaints: vec![complaint], matches: 0 }
}

impl Outcome {
    pub(super) fn is_valid(&self) -> bool {
        self.complaints.is_empty()
    }

    /// The length of all messages.
    pub(super) fn bytes(&self) -> usize {
        self.complaints.iter().map(|complaint| complaint.message.len()).sum()
    }

    pub(super) fn add(&mut self, complaint: Complaint) {
        let has_room = self.complaints.len() < limits::COMPLAINTS && self.bytes() <= limits::TOLD_BYTES;
        if has_room && !self.complaints.iter().any(|known| known.message == complaint.message) {
            self.complaints.push(complaint);
        }
    }

    pub(super) fn merge(&mut self, other: Outcome) {
        self.matches += other.matches;
        other.complaints.into_iter().for_each(|complaint| self.add(complaint));
    }

    /// `below` is where the judged value is in its object, empty for the object itself.
    pub(super) fn into_errors(self, below: &str) -> Vec<FieldError> {
        self.complaints.into_iter().map(|complaint| complaint.into_error(below)).collect()
    }
}

impl Complaint {
    fn new(path: &str, message: String, what: What) -> Complaint {
        Complaint { path: Some(path.to_owned()), message, what }
    }

    pub(super) fn required(path: &str, name: &str) -> Complaint {
        let path = format!("{path}.{name}");
        Complaint { message: format!("{path} in body is required"), path: Some(path), what: What::Required }
    }

    pub(super) fn not_in_enum(path: &str, value: &Value, allowed: &[Value]) -> Complaint {
        let shown: Vec<String> = allowed.iter().map(json_text).collect();
        let message = format!("{path} in body should be one of [{}]", shown.join(" "));
        Complaint::new(path, message, What::NotInEnum { value: value.clone(), allowed: allowed.to_vec() })
    }

    /// `found` is the type or the text that did not fit.
    pub(super) fn type_(path: &str, wanted: &str, found: &str) -> Complaint {
        let message = format!("{path} in body must be of type {wanted}: {}", quoted(found));
        Complaint::new(path, message, What::Type { found: found.to_owned() })
    }

    pub(super) fn too_long(path: &str, most: i64) -> Complaint {
        let message = format!("{path} in body should be at most {most} chars long");
        Complaint::new(path, message, What::TooLong { most })
    }

    /// Items of a list, properties of an object.
    pub(super) fn too_many(path: &str, things: &str, found: usize, most: i64) -> Complaint {
        let message = format!("{path} in body should have at most {most} {things}");
        Complaint::new(path, message, What::TooMany { found, most })
    }

    /// `spec.port in body should be less than 5`
    pub(super) fn should(path: &str, what: &str, value: impl Into<Value>) -> Complaint {
        let message = format!("{path} in body should {what}");
        Complaint::new(path, message, What::Invalid { value: value.into() })
    }

    pub(super) fn forbidden(path: &str, name: &str) -> Complaint {
        let message = format!("{path}.{name} in body is a forbidden property");
        Complaint::new(path, message, What::Invalid { value: name.into() })
    }

    pub(super) fn factor(path: &str, factor: Value) -> Complaint {
        let message =
            format!("factor MultipleOf declared for {path} must be positive: {}", json_text(&factor));
        Complaint::new(path, message, What::Invalid { value: factor })
    }

    /// About the whole, not a place in it.
    pub(super) fn general(message: String) -> Complaint {
        Complaint { path: None, message, what: What::Invalid { value: Value::from("") } }
    }

    fn into_error(self, below: &str) -> FieldError {
        let own = self.path.as_deref().map(|path| path.trim_start_matches('.')).unwrap_or_default();
        let field = match (below, own) {
            // The stock server prints its empty path this way.
            ("", "") => "<nil>".to_owned(),
            ("", own) => own.to_owned(),
            (below, "") => below.to_owned(),
            (below, own) => format!("{below}.{own}"),
        };
        let error = |kind, bad_value, detail| FieldError { kind, field: field.clone(), bad_value, detail };
        match self.what {
            What::Required => error(FieldErrorKind::Required, None, String::new()),
            What::NotInEnum { value, allowed } => {
                let shown: Vec<String> = allowed.iter().map(|value| quoted(&json_text(value))).collect();
                let detail = format!("supported values: {}", shown.join(", "));
                error(FieldErrorKind::NotSupported, Some(value), detail)
            }
            What::TooLong { most } => {
                let unit = if most == 1 { "byte" } else { "bytes" };
                error(FieldErrorKind::TooLong, None, format!("may not be more than {most} {unit}"))
            }
            What::TooMany { found, most } => too_many(field.clone(), found, most as usize),
            What::Type { found } => error(FieldErrorKind::TypeInvalid, Some(found.into()), self.message),
            What::Invalid { value } => error(FieldErrorKind::Invalid, Some(value), self.message),
        }
    }
}

/// `Too many: 9: must have at most 8 items`
pub(in crate::custom) fn too_many(field: String, found: usize, most: usize) -> FieldError {
    let unit = if most == 1 { "item" } else { "items" };
    let detail = format!("must have at most {most} {unit}");
    FieldError { kind: FieldErrorKind::TooMany, field, bad_value: Some(found.into()), detail }
}
