//! RuntimeClasses: a handler of the container runtime, and what it adds to its pods.

use std::collections::BTreeSet;

use balsa_machinery::names;
use serde_json::json;

use super::Hooks;
use super::cursor::{Cursor, judge};
use super::pod::{resources, scheduling};
use crate::check::all_immutable;
use crate::metadata_rules;

pub(super) const HOOKS: Hooks = Hooks {
    validate: |class| judge(class, validate),
    validate_update: |new, old| all_immutable(new, old, &["/handler"]),
    ..Hooks::NONE
};

fn validate(class: Cursor) {
    class.at("handler").required_name(names::dns_label);
    resources::amounts(class.at("overhead").holding(&json!({"limits": class.value["overhead"]["podFixed"]})));
    class
        .at("scheduling.nodeSelector")
        .check(|map, path, errors| metadata_rules::labels(map, "", path, errors));
    let (tolerations, mut seen) = (class.at("scheduling.tolerations"), BTreeSet::new());
    for toleration in tolerations.items() {
        scheduling::toleration(toleration);
        if !seen.insert(["key", "operator", "value", "effect"].map(|field| toleration.text_of(field))) {
            toleration.duplicate(toleration.value.clone());
        }
    }
}
