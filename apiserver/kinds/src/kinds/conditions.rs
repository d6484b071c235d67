//! Lists of `metav1.Condition`, the form of conditions that newer kinds share.

use std::collections::HashSet;
use std::sync::LazyLock;

use balsa_machinery::names;
use regex::Regex;
use serde_json::Value;

use super::cursor::Cursor;
use crate::walk::items;

const REASON: &str = "[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?";
const REASON_BYTES: usize = 1024;
const MESSAGE_BYTES: usize = 32 * 1024;

pub(super) fn validate(conditions: Cursor) {
    let mut types = HashSet::new();
    for condition in conditions.items() {
        if !types.insert(condition.text_of("type")) {
            condition.duplicate(condition.text_of("type"));
        }
        condition.at("type").required_name(names::qualified);
        if condition.at("status").required() {
            condition.at("status").one_of(&["False", "True", "Unknown"]);
        }
        if condition.at("observedGeneration").int() < 0 {
            condition.at("observedGeneration").invalid("must be greater than or equal to zero");
        }
        condition.at("lastTransitionTime").required();
        condition.at("reason").required_name(reason);
        condition.at("reason").at_most_bytes(REASON_BYTES);
        condition.at("message").at_most_bytes(MESSAGE_BYTES);
    }
}

/// Whether the status of the object has a true condition of this type.
pub(super) fn is_true(object: &Value, kind: &str) -> bool {
    items(object, "/status/conditions").iter().any(|one| one["type"] == kind && one["status"] == "True")
}

fn reason(reason: &str) -> Vec<String> {
    static PATTERN: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(&format!("^{REASON}$")).expect("a valid pattern"));
    if PATTERN.is_match(reason) {
        return Vec::new();
    }
    vec![format!(
        "a condition reason must start with alphabetic character, optionally followed by a string of \
         alphanumeric characters or '_,:', and must end with an alphanumeric character or '_' (e.g. 'my_name',  \
         or 'MY_NAME',  or 'MyName',  or 'ReasonA,ReasonB',  or 'ReasonA:ReasonB', regex used for validation is \
         '{REASON}')"
    )]
}
