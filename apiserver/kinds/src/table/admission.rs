//! Admission policies and their bindings.

use jiff::Timestamp;
use serde_json::Value;

use super::cell::{UNSET, age, name, selector, text};
use super::{AGE, Column, NAME, Printer, integer, string};
use crate::walk::{items, text as plain};

const PARAMETER_KIND: Column = string("ParamKind", "Kind of the objects that configure it.");

pub const VALIDATING_POLICY: Printer = Printer {
    columns: &[NAME, integer("Validations", "Number of validations."), PARAMETER_KIND, AGE],
    row: |object, now| policy(object, "/spec/validations", now),
};

pub const MUTATING_POLICY: Printer = Printer {
    columns: &[NAME, integer("Mutations", "Number of mutations."), PARAMETER_KIND, AGE],
    row: |object, now| policy(object, "/spec/mutations", now),
};

pub const POLICY_BINDING: Printer = Printer {
    columns: &[
        NAME,
        string("PolicyName", "Policy that it binds."),
        string("ParamRef", "Objects that configure the policy."),
        AGE,
    ],
    row: |object, now| {
        vec![name(object), text(object, "/spec/policyName"), parameters(object).into(), age(object, now)]
    },
};

fn policy(object: &Value, rules: &str, now: Timestamp) -> Vec<Value> {
    let kind = match object.pointer("/spec/paramKind") {
        Some(kind) => format!("{}/{}", plain(kind, "/apiVersion"), plain(kind, "/kind")),
        None => UNSET.to_owned(),
    };
    vec![name(object), items(object, rules).len().into(), kind.into(), age(object, now)]
}

fn parameters(binding: &Value) -> String {
    let Some(reference) = binding.pointer("/spec/paramRef") else { return UNSET.to_owned() };
    match (plain(reference, "/namespace"), plain(reference, "/name")) {
        (_, "") => selector(reference, "/selector"),
        ("", name) => format!("*/{name}"),
        (namespace, name) => format!("{namespace}/{name}"),
    }
}
