//! What CSI drivers publish: CSIDriver, CSINode and CSIStorageCapacity.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use serde_json::Value;

use crate::check::{IMMUTABLE, all_immutable};
use crate::kinds::bounds::LABEL_BYTES;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::default_rules::Constant::*;
use crate::kinds::default_rules::{Rule, fill};
use crate::kinds::{Hooks, selector};
use crate::walk::{each_mut, items, remove_if_empty, text};

/// The bound of the CSI specification.
const NODE_ID_BYTES: usize = 256;

pub(in crate::kinds) const DRIVER: Hooks = Hooks {
    default: |driver| {
        fill(
            driver,
            &[
                Rule("spec", "attachRequired", Flag(true)),
                Rule("spec", "podInfoOnMount", Flag(false)),
                Rule("spec", "storageCapacity", Flag(false)),
                Rule("spec", "fsGroupPolicy", Text("ReadWriteOnceWithFSType")),
                Rule("spec", "volumeLifecycleModes", Texts(&["Persistent"])),
                Rule("spec", "requiresRepublish", Flag(false)),
                Rule("spec", "seLinuxMount", Flag(false)),
                Rule("spec", "preventPodSchedulingIfMissing", Flag(false)),
            ],
        );
    },
    validate: |object| judge(object, |object| driver(object.at("spec"))),
    validate_update: |new, old| judge(new, |new| update_driver(new.at("spec"), &old["spec"])),
    ..Hooks::NONE
};
pub(in crate::kinds) const NODE: Hooks = Hooks {
    default: |node| crate::walk::set_absent(node, "status", serde_json::json!({})),
    prepare_create: drop_empty_lists,
    prepare_update: |node, _| drop_empty_lists(node),
    validate: |node| judge(node, |node| node_drivers(node.at("spec.drivers"))),
    validate_update: |new, old| judge(new, |new| update_node(new.at("spec.drivers"), old)),
    ..Hooks::NONE
};
pub(in crate::kinds) const CAPACITY: Hooks = Hooks {
    validate: |object| judge(object, capacity),
    validate_update: |new, old| all_immutable(new, old, &["/nodeTopology", "/storageClassName"]),
    ..Hooks::NONE
};

/// Drivers of devices are named by the same rule.
pub(in crate::kinds) fn driver_name(name: Cursor) {
    name.at_most_bytes(LABEL_BYTES);
    name.required_name(|name| names::dns_subdomain(&name.to_lowercase()));
}

/// Checks the `expirationSeconds` of a token that the node requests for a volume.
pub(in crate::kinds) fn token_life(seconds: Cursor) {
    if seconds.is_set() && seconds.int() < 600 {
        seconds.invalid("may not specify a duration less than 10 minutes");
    } else if seconds.int() > 1 << 32 {
        seconds.invalid("may not specify a duration larger than 2^32 seconds");
    }
}

fn driver(spec: Cursor) {
    spec.at("fsGroupPolicy").optional_one_of(&["File", "None", "ReadWriteOnceWithFSType"]);
    let (tokens, modes) = (spec.at("tokenRequests"), spec.at("volumeLifecycleModes"));
    let mut audiences = BTreeSet::new();
    for token in tokens.items().filter(|token| audiences.insert(token.text_of("audience"))) {
        token_life(token.at("expirationSeconds"));
    }
    tokens.unique("audience");
    modes.items().for_each(|mode| modes.holding(mode.value).one_of(&["Persistent", "Ephemeral"]));
    if let Some(period) = spec.get("nodeAllocatableUpdatePeriodSeconds").filter(|period| period.int() < 10) {
        period.invalid("must be greater than or equal to 10 seconds");
    }
    if let Some(in_secrets) = spec.get("serviceAccountTokenInSecrets").filter(|_| tokens.is_empty()) {
        in_secrets.invalid("serviceAccountTokenInSecrets is set but no tokenRequests are specified");
    }
}

fn update_driver(spec: Cursor, before: &Value) {
    spec.at("attachedRequired").holding(&spec.value["attachRequired"]).unchanged(&before["attachRequired"]);
    spec.at("volumeLifecycleModes").unchanged(&before["volumeLifecycleModes"]);
}

fn drop_empty_lists(node: &mut Value) {
    each_mut(node, "spec.drivers[]", &mut |driver| remove_if_empty(driver, "topologyKeys"));
    each_mut(node, "spec", &mut |spec| remove_if_empty(spec, "drivers"));
}

fn node_drivers(drivers: Cursor) {
    for driver in drivers.items() {
        driver_name(driver.at("name"));
        let id = driver.at("nodeID");
        if id.required() && id.len() > NODE_ID_BYTES {
            id.invalid(format!("must be {NODE_ID_BYTES} characters or less"));
        }
        driver.at("allocatable.count").not_negative();
        let (keys, mut seen) = (driver.at("topologyKeys"), BTreeSet::new());
        for key in keys.items() {
            if !seen.insert(key.text()) {
                driver.duplicate(key.text());
            }
            driver.holding(key.value).required();
            driver.holding(key.value).name(names::qualified);
        }
    }
    drivers.unique("name");
}

/// Drivers come and go. Of one that stays only the number of volumes may change.
fn update_node(drivers: Cursor, old: &Value) {
    let known: BTreeMap<_, _> =
        items(old, "/spec/drivers").iter().map(|driver| (text(driver, "/name"), driver)).collect();
    let identity = |driver| (text(driver, "/nodeID"), items(driver, "/topologyKeys"));
    for driver in drivers.items() {
        if known.get(driver.text_of("name")).is_some_and(|before| identity(before) != identity(driver.value))
        {
            drivers.holding(driver.value).invalid(IMMUTABLE);
        }
    }
}

fn capacity(object: Cursor) {
    object.at("nodeTopology").check(selector::validate);
    object.at("storageClassName").name(names::dns_subdomain);
    object.at("capacity").not_negative();
}
