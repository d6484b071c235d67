//! StorageClasses and VolumeAttributesClasses: a driver, and the parameters that it is given.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use serde_json::Value;

use crate::check::all_immutable;
use crate::kinds::Hooks;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::default_rules::Constant::*;
use crate::kinds::default_rules::{Rule, fill};

/// Stock's bounds for a map that is handed to a driver.
const PARAMETERS: usize = 512;
const PARAMETERS_BYTES: usize = 256 * 1024;

pub(in crate::kinds) const STORAGE: Hooks = Hooks {
    default: |class| {
        fill(
            class,
            &[Rule("", "reclaimPolicy", Text("Delete")), Rule("", "volumeBindingMode", Text("Immediate"))],
        );
    },
    validate: |class| judge(class, storage_class),
    validate_update: |new, old| {
        all_immutable(new, old, &["/parameters", "/provisioner", "/reclaimPolicy", "/volumeBindingMode"])
    },
    ..Hooks::NONE
};
pub(in crate::kinds) const ATTRIBUTES: Hooks = Hooks {
    validate: |class| judge(class, attributes_class),
    validate_update: |new, old| judge(new, |new| update_attributes(new, old)),
    ..Hooks::NONE
};

fn storage_class(class: Cursor) {
    driver(class.at("provisioner"), class.at("parameters"));
    if !class.at("reclaimPolicy").is_empty() {
        class.at("reclaimPolicy").one_of(&["Delete", "Retain"]);
    }
    class.at("volumeBindingMode").one_of(&["Immediate", "WaitForFirstConsumer"]);
    let mut seen = BTreeSet::new();
    for term in class.at("allowedTopologies").items() {
        let expressions = term.at("matchLabelExpressions");
        let mut meaning = BTreeMap::new();
        for expression in expressions.items() {
            let (key, values) = (expression.at("key"), expression.at("values"));
            values.required();
            values.set(usize::MAX, "", |_| {});
            key.name(names::qualified);
            meaning.insert(
                key.text().to_owned(),
                BTreeSet::from_iter(values.items().map(|value| value.text().to_owned())),
            );
        }
        expressions.unique("key");
        // Upstream reports a term without expressions as a duplicate too.
        if meaning.is_empty() || !seen.insert(meaning) {
            expressions.duplicate("");
        }
    }
}

fn attributes_class(class: Cursor) {
    driver(class.at("driverName"), class.at("parameters"));
    class.at("parameters").required_because("must contain at least one key/value pair");
}

fn update_attributes(class: Cursor, old: &Value) {
    for field in ["driverName", "parameters"].into_iter().filter(|field| class.value[field] != old[field]) {
        class.at(field).forbidden(&format!("updates to {field} are forbidden."));
    }
}

fn driver(name: Cursor, parameters: Cursor) {
    if name.required() {
        name.name_as(&name.text().to_lowercase(), names::qualified);
    }
    if parameters.len() > PARAMETERS {
        return parameters.too_long(PARAMETERS);
    }
    if parameters.key("").is_set() {
        parameters.invalid_as("", "field can not be empty.");
    }
    bounded_map(parameters);
}

pub(super) fn bounded_map(map: Cursor) {
    if map.entries().map(|(key, value)| key.len() + value.len()).sum::<usize>() > PARAMETERS_BYTES {
        map.too_long(PARAMETERS_BYTES);
    }
}
