//! Taints of devices, and DeviceTaintRules, which put a taint on the devices that they select. Admission sets `timeAdded`.

use balsa_machinery::names;

use super::{TAINT_EFFECTS, naming};
use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::storage::csi::driver_name;
use crate::kinds::{Hooks, conditions, lifecycle};

const CONDITIONS: usize = 8;

pub(in crate::kinds) const RULE: Hooks = Hooks {
    prepare_status: lifecycle::keep_metadata,
    validate: |rule| {
        judge(rule, |rule| {
            let selector = rule.at("spec.deviceSelector");
            selector.at("driver").if_set(driver_name);
            selector.at("pool").if_set(naming::pool);
            selector.at("device").if_set(|device| device.name(names::dns_label));
            validate(rule.at("spec.taint"));
        })
    },
    validate_status: |rule, _| {
        judge(rule, |rule| {
            let list = rule.at("status.conditions");
            if list.at_most_items(CONDITIONS) {
                conditions::validate(list);
            }
        })
    },
    ..Hooks::NONE
};

pub(super) fn validate(taint: Cursor) {
    taint.at("key").name(names::qualified);
    taint.at("value").name(names::label_value);
    if taint.at("effect").required() {
        taint.at("effect").one_of(TAINT_EFFECTS);
    }
}
