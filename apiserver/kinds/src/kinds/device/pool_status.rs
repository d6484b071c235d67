//! ResourcePoolStatusRequests: a question about the pools of a driver, which a controller answers once in the status.

use balsa_machinery::names;
use serde_json::Value;

use super::naming;
use crate::check::all_immutable;
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::{Hooks, conditions, lifecycle};
use crate::walk::{child, remove, set_absent};

const DEFAULT_POOLS: i64 = 100;
const POOLS: usize = 1000;
const CONDITIONS: usize = 10;
const ERROR_BYTES: usize = 256;

pub(in crate::kinds) const HOOKS: Hooks = Hooks {
    default: |request| set_absent(child(request, "spec"), "limit", DEFAULT_POOLS),
    // Even an empty status would mean that the request is answered.
    prepare_create: |request| drop(remove(request, "status")),
    prepare_status: lifecycle::keep_metadata,
    validate: |request| judge(request, |request| spec(request.at("spec"))),
    validate_update: |new, old| all_immutable(new, old, &["/spec"]),
    validate_status: |new, old| {
        judge(new, |new| match &old["status"] {
            Value::Null => new.at("status").if_set(status),
            answer => new.at("status").unchanged(answer),
        })
    },
    ..Hooks::NONE
};

fn spec(spec: Cursor) {
    spec.at("driver").required_name(driver);
    spec.at("poolName").if_set(naming::pool);
    spec.at("limit").at_least(1);
    spec.at("limit").at_most(POOLS as i64, "");
}

fn driver(name: &str) -> Vec<String> {
    names::dns_subdomain(&name.to_ascii_lowercase())
}

fn status(status: Cursor) {
    if status.at("conditions").at_most_items(CONDITIONS) {
        conditions::validate(status.at("conditions"));
    }
    if !status.has("poolCount") {
        status.at("poolCount").missing("");
    }
    status.at("poolCount").at_least(0);
    status.at("pools").list(POOLS, pool);
}

fn pool(pool: Cursor) {
    pool.at("driver").required_name(driver);
    naming::pool(pool.at("poolName"));
    pool.at("resourceSliceCount").at_least(1);
    // Stock refuses generation 0 here, though slices may have it; a request about such a pool could never be answered.
    for number in ["generation", "totalDevices", "allocatedDevices", "availableDevices", "unavailableDevices"]
    {
        pool.at(number).at_least(0);
    }
    pool.at("nodeName").if_set(|node| node.name(names::dns_subdomain));
    pool.at("validationError").at_most_bytes(ERROR_BYTES);
}
