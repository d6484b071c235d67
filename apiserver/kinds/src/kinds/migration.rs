//! StorageVersionMigrations: a request to write every object of a resource again. Its outcome is final.

use balsa_machinery::names;
use serde_json::Value;

use super::conditions::{self, is_true};
use super::cursor::{Cursor, judge};
use super::{Hooks, lifecycle};
use crate::check::all_immutable;
use crate::walk::{child, set_absent, text};

pub(super) const HOOKS: Hooks = Hooks {
    prepare_status: lifecycle::keep_metadata,
    validate: |migration| judge(migration, |migration| resource(migration.at("spec.resource"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec"]),
    validate_status: |new, old| {
        judge(new, |new| {
            checkpoint(new.at("status.resourceVersion"), text(old, "/status/resourceVersion"));
            outcome(new, old);
        })
    },
    // Typed clients always write the group, so an absent one must not differ from an empty one.
    default: |migration| set_absent(child(child(migration, "spec"), "resource"), "group", ""),
    ..Hooks::NONE
};

fn resource(resource: Cursor) {
    if resource.at("resource").required_because("resource is required to be set") {
        resource.at("resource").name(names::dns_label_1035);
    }
    resource.at("group").optional_name(names::dns_subdomain);
}

fn checkpoint(version: Cursor, before: &str) {
    let number = version.text();
    if number.starts_with('0') || !number.bytes().all(|digit| digit.is_ascii_digit()) {
        version.invalid(format!("resource version is not well formed: {number}"));
    }
    if !before.is_empty() {
        version.unchanged(&before.into());
    }
}

fn outcome(new: Cursor, old: &Value) {
    let list = new.at("status.conditions");
    conditions::validate(list);
    if is_true(new.value, "Succeeded") && is_true(new.value, "Failed") {
        list.invalid("Both success and failed conditions cannot be true at the same time");
    }
    for (kind, word) in [("Succeeded", "Success"), ("Failed", "Failed")] {
        if is_true(old, kind) && !is_true(new.value, kind) {
            list.invalid(format!("{word} condition cannot be set to false once it is true"));
        }
    }
}
