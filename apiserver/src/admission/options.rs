//! Builds the `options` of an AdmissionRequest: CreateOptions, UpdateOptions or DeleteOptions.

use serde_json::{Value, json};

use super::Operation;
use crate::request::DeleteOptions;

#[derive(Clone, Copy)]
pub enum Options<'a> {
    /// A write of the server itself. Webhooks are not asked: they may need what it writes to come up.
    Own,
    /// `fieldManager` and `fieldValidation`, as far as they were sent.
    Write {
        manager: &'a str,
        validation: &'a str,
    },
    Delete(&'a DeleteOptions),
    /// Of a connection: they are the object.
    Connect,
}

impl Options<'_> {
    pub fn is_own(self) -> bool {
        matches!(self, Options::Own)
    }

    /// `CreateOptions`, `UpdateOptions` or `DeleteOptions`.
    pub(super) fn describe(self, operation: Operation, dry_run: bool) -> Value {
        let kind = match operation {
            Operation::Create => "CreateOptions",
            Operation::Update => "UpdateOptions",
            Operation::Delete => "DeleteOptions",
            Operation::Connect => return Value::Null,
        };
        let mut options = match self {
            Options::Delete(options) => serde_json::to_value(options).unwrap_or_default(),
            _ => json!({}),
        };
        options["kind"] = kind.into();
        options["apiVersion"] = "meta.k8s.io/v1".into();
        if dry_run {
            options["dryRun"] = json!(["All"]);
        }
        if let Options::Write { manager, validation } = self {
            for (name, value) in [("fieldManager", manager), ("fieldValidation", validation)] {
                if !value.is_empty() {
                    options[name] = value.into();
                }
            }
        }
        options
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_say_what_was_sent() {
        let write = Options::Write { manager: "kubectl", validation: "" };
        let wanted = json!({"kind": "UpdateOptions", "apiVersion": "meta.k8s.io/v1", "fieldManager": "kubectl", "dryRun": ["All"]});
        assert_eq!(write.describe(Operation::Update, true), wanted);
        let delete = DeleteOptions { grace_period_seconds: Some(0), ..DeleteOptions::default() };
        let wanted =
            json!({"kind": "DeleteOptions", "apiVersion": "meta.k8s.io/v1", "gracePeriodSeconds": 0});
        assert_eq!(Options::Delete(&delete).describe(Operation::Delete, false), wanted);
    }
}
