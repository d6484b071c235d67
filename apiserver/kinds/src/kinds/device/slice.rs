//! ResourceSlices: the devices of one driver and pool, and the nodes that reach them.

use std::borrow::Cow;

use balsa_machinery::names;
use serde_json::Value;

use super::{capacity, naming, taint};
use crate::check::all_immutable;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::fields::mirror;
use crate::kinds::storage::csi::driver_name;
use crate::kinds::{Hooks, node_selector};

const DEVICES: usize = 128;
/// Applies if a device has taints or consumes counters.
const LARGE_DEVICES: usize = 64;
const ATTRIBUTES_AND_CAPACITIES: usize = 32;
const ATTRIBUTE_BYTES: usize = 64;
/// A domain, a slash and an identifier.
const KEY_BYTES: usize = 63 + 1 + 32;
const TAINTS: usize = 16;
const COUNTER_SETS: usize = 8;
const CONSUMED_SETS: usize = 2;
const COUNTERS: usize = 32;
const NODE_CHOICES: [&str; 4] = ["nodeName", "nodeSelector", "allNodes", "perDeviceNodeSelection"];

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    validate: |slice| judge(slice, |slice| spec(slice.at("spec"))),
    validate_update: |new, old| {
        all_immutable(new, old, &["/spec/pool/name", "/spec/driver", "/spec/nodeName"])
    },
    // Drivers watch the slices of their node.
    fields: |slice| {
        vec![mirror(slice, "spec.driver", "/spec/driver"), mirror(slice, "spec.nodeName", "/spec/nodeName")]
    },
    ..Hooks::NONE
};

fn spec(spec: Cursor) {
    driver_name(spec.at("driver"));
    naming::pool(spec.at("pool.name"));
    spec.at("pool.resourceSliceCount").positive();
    if spec.at("pool.generation").int() < 0 {
        spec.at("pool.generation").invalid("must be greater than or equal to zero");
    }
    slice_nodes(spec);
    let (devices, sets) = (spec.at("devices"), spec.at("sharedCounters"));
    if devices.is_set() && sets.is_set() {
        spec.invalid_as("", "only one of `sharedCounters` or `devices` is allowed");
    }
    let is_large = devices.items().any(|device| device.has("taints") || device.has("consumesCounters"));
    devices.set(if is_large { LARGE_DEVICES } else { DEVICES }, "name", |item| {
        device(item);
        device_nodes(item, spec);
    });
    counter_sets(sets, COUNTER_SETS, "name");
}

fn slice_nodes(spec: Cursor) {
    let detail =
        "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
    match node_choices(spec, "must be either unset or set to a non-empty string").as_slice() {
        [] => spec.missing(detail),
        [_] => {}
        many => spec.invalid_as(listed(many), format!("{detail}, but multiple fields are set")),
    }
    let terms = spec.at("nodeSelector.nodeSelectorTerms");
    if spec.has("nodeSelector") && terms.len() != 1 {
        terms.invalid("must have exactly one node selector term");
    }
}

fn device_nodes(device: Cursor, spec: Cursor) {
    let condition = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
    if spec.at("perDeviceNodeSelection").is_true() {
        let detail =
            format!("exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when {condition}");
        match node_choices(device, "must not be empty").as_slice() {
            [] => device.missing(&detail),
            [_] => {}
            many => device.invalid_as(listed(many), detail),
        }
    } else if NODE_CHOICES.iter().any(|choice| device.has(choice)) {
        device.invalid_as(
            Value::Null,
            format!("`nodeName`, `nodeSelector` and `allNodes` can only be set if {condition}"),
        );
    }
}

/// Checks each way to choose nodes, and returns those in use. `if_empty` is the complaint about an empty node name.
fn node_choices(place: Cursor, if_empty: &str) -> Vec<&'static str> {
    place.at("nodeName").optional_name(names::dns_subdomain);
    place.at("nodeSelector").if_set(node_selector::validate);
    let mut used = Vec::new();
    for name in NODE_CHOICES {
        let choice = place.at(name);
        match choice.value {
            Value::Null => {}
            Value::Bool(false) => choice.invalid("must be either unset or set to true"),
            Value::String(node) if node.is_empty() => choice.invalid(if_empty),
            _ => used.push(name),
        }
    }
    used
}

fn listed(fields: &[&str]) -> String {
    format!("{{`{}`}}", fields.join("`, `"))
}

fn device(device: Cursor) {
    device.at("name").name(names::dns_label);
    let (attributes, capacities) = (device.at("attributes"), device.at("capacity"));
    let count = attributes.len() + capacities.len();
    if count > ATTRIBUTES_AND_CAPACITIES {
        let detail = format!(
            "the total number of attributes and capacities must not exceed {ATTRIBUTES_AND_CAPACITIES}"
        );
        device.invalid_as(count, detail);
    }
    for (name, value) in attributes.entries() {
        naming::attribute(attributes, name);
        attribute(attributes.key(&shortened(name)).holding(value.value));
        // Upstream reports this twice if the key is too long.
        if name.len() > KEY_BYTES && value.entries().count() != 1 {
            attributes.key(&shortened(name)).invalid_as("", "exactly one value must be specified");
        }
        let choice =
            "must specify one of: `int`, `bool`, `string`, `version`, `ints`, `bools`, `strings`, `versions`";
        match ["bool", "int", "string", "version"].iter().filter(|kind| value.has(kind)).count() {
            0 => value.invalid_as("", choice),
            1 => {}
            _ => value.invalid(choice.replace("one of", "exactly one of")),
        }
    }
    for (name, value) in capacities.entries() {
        naming::attribute(capacities, name);
        let key = shortened(name);
        let value = capacities.key(&key).holding(value.value);
        if device.at("allowMultipleAllocations").is_true() {
            capacity::request_policy(value);
        } else {
            value.forbid_all(&["requestPolicy"], "allowMultipleAllocations must be true");
        }
    }
    device.at("taints").list(TAINTS, taint::validate);
    counter_sets(device.at("consumesCounters"), CONSUMED_SETS, "counterSet");
    naming::binding_conditions(device);
}

/// Replaces the middle of a key that is too long to be valid, for the path of an error.
fn shortened(key: &str) -> Cow<'_, str> {
    if key.len() <= KEY_BYTES {
        return key.into();
    }
    let (bytes, kept) = (key.as_bytes(), KEY_BYTES - "...".len());
    let [head, tail] =
        [&bytes[..kept.div_ceil(2)], &bytes[key.len() - kept / 2..]].map(String::from_utf8_lossy);
    format!("{head}...{tail}").into()
}

fn attribute(attribute: Cursor) {
    attribute.at("string").at_most_bytes(ATTRIBUTE_BYTES);
    if let Some(version) = attribute.get("version") {
        if semver::Version::parse(version.text()).is_err() {
            version.invalid("must be a string compatible with semver.org spec 2.0.0");
        }
        version.at_most_bytes(ATTRIBUTE_BYTES);
    }
}

/// `key` is the member that names a set.
fn counter_sets(sets: Cursor, limit: usize, key: &str) {
    sets.set(limit, key, |set| {
        set.at(key).required_name(names::dns_label);
        let counters = set.at("counters");
        if counters.required() && counters.at_most_items(COUNTERS) {
            counters.entries().for_each(|(name, _)| counters.name_as(name, names::dns_label));
        }
    });
}
