//! The request policy of a capacity: in which portions several claims may share one device.

use std::collections::BTreeSet;

use balsa_machinery::Quantity;

use crate::kinds::cursor::Cursor;

const VALID_VALUES: usize = 10;

pub(super) fn request_policy(capacity: Cursor) {
    let policy = capacity.at("requestPolicy");
    let total = capacity.at("value").quantity().unwrap_or(Quantity::from_units(0));
    let default = policy.at("default");
    let both = r#"exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time"#;
    match (policy.get("validValues"), policy.get("validRange"), default.quantity()) {
        (None, None, _) => {}
        (Some(_), Some(_), _) => policy.forbidden(both),
        (Some(_), None, None) => default.missing("required when validValues is defined"),
        (None, Some(_), None) => default.missing("required when validRange is defined"),
        (Some(values), None, Some(default)) => valid_values(values, default, total),
        (None, Some(range), Some(default)) => valid_range(range, default, total),
    }
}

fn valid_values(values: Cursor, default: Quantity, total: Quantity) {
    for (previous, value) in values.items().zip(values.items().skip(1)) {
        if value.quantity() < previous.quantity() {
            value.invalid("values must be sorted in ascending order");
        }
    }
    let (mut seen, mut has_default) = (BTreeSet::new(), false);
    values.list(VALID_VALUES, |value| {
        let Some(amount) = value.quantity() else { return };
        if amount > total {
            value.invalid(format!("option is larger than capacity value: {total}"));
        }
        // Options are compared in whole units.
        if !seen.insert(amount.value()) {
            value.duplicate(amount.value().to_string());
        }
        has_default |= amount == default;
    });
    if !has_default {
        values.invalid_as(default.to_string(), "default value is not valid according to the requestPolicy");
    }
}

fn valid_range(range: Cursor, default: Quantity, total: Quantity) {
    let Some(min) = range.at("min").quantity() else {
        return range.at("min").missing("required when validRange is defined");
    };
    let refuse = |field, shown: Quantity, why: String| range.at(field).invalid_as(shown.to_string(), why);
    let at_most = |field, amount: Quantity, bound: Quantity, why: &str| {
        if amount > bound {
            refuse(field, amount, format!("{why}: {bound}"));
        }
    };
    at_most("min", min, total, "min is larger than capacity value");
    if default < min {
        refuse("min", default, format!("default is less than min: {min}"));
    }
    let max = range.at("max").quantity();
    if let Some(max) = max {
        at_most("max", min, max, "min is larger than max");
        at_most("max", max, total, "max is larger than capacity value");
        at_most("max", default, max, "default is more than max");
    }
    let Some(step) = range.at("step").quantity() else { return };
    if min + step > total {
        refuse("step", step, format!("one step {} is larger than capacity value: {total}", min + step));
    }
    for amount in [default].into_iter().chain(max) {
        if amount.value().saturating_sub(min.value()).checked_rem(step.value()) != Some(0) {
            refuse("step", amount, format!("value is not a multiple of a given step ({step}) from ({min})"));
        }
    }
}
