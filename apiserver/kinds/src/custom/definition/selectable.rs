//! Fields that a version offers to field selectors.

use std::collections::BTreeSet;

use balsa_cel::field_path::follow;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::Errors;
use crate::custom::schema::too_many;
use crate::walk::text;

const MOST: usize = 8;

/// `fields` are `selectableFields`; the schema is that of the same version.
pub(super) fn validate(fields: &[Value], schema: &Value, path: &str, may_be_many: bool, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (at, field) in fields.iter().enumerate() {
        let written = text(field, "/jsonPath");
        let at = format!("{path}[{at}].jsonPath");
        if written.is_empty() {
            errors.push(FieldError::required(at, ""));
            continue;
        }
        let found = match follow(written, schema, false) {
            Ok(found) => found,
            Err(why) => {
                errors.push(FieldError::invalid(at, written, format!("is an invalid path: {why}")));
                continue;
            }
        };
        if found.names.first().is_some_and(|first| first == "metadata") {
            errors.push(FieldError::invalid(&at, written, "must not point to fields in metadata"));
        }
        if !matches!(text(found.schema, "/type"), "string" | "boolean" | "integer") {
            let detail = "must point to a field of type string, boolean or integer. Enum string fields and strings with \
                          formats are allowed.";
            errors.push(FieldError::invalid(&at, written, detail));
        }
        if !seen.insert(found.names) {
            errors.push(FieldError::duplicate(at, written));
        }
    }
    if seen.len() > MOST && !may_be_many {
        errors.push(too_many(path.to_owned(), seen.len(), MOST));
    }
}
