//! DeviceClasses, and the selectors and configurations that claims have too.

use balsa_cel::{self as cel, Program, Type};

use crate::kinds::cursor::{Cursor, judge};
use crate::kinds::storage::csi::driver_name;
use crate::kinds::{Hooks, resource_names};

pub(super) const CONFIGS: usize = 32;
const SELECTORS: usize = 32;
const EXPRESSION_BYTES: usize = 10 * 1024;
const DRIVER_DATA_BYTES: usize = 10 * 1024;

pub(in crate::kinds) const HOOKS: Hooks =
    Hooks { validate: |class| judge(class, |class| spec(class.at("spec"))), ..Hooks::NONE };

fn spec(spec: Cursor) {
    selectors(spec.at("selectors"));
    spec.at("config").list(CONFIGS, configuration);
    if let Some(name) =
        spec.get("extendedResourceName").filter(|name| !resource_names::is_extended(name.text()))
    {
        name.invalid("must be a valid extended resource name");
    }
}

pub(super) fn selectors(selectors: Cursor) {
    selectors.list(SELECTORS, |selector| match selector.get("cel") {
        Some(cel) => expression(cel.at("expression")),
        None => selector.at("cel").missing(""),
    });
}

fn expression(expression: Cursor) {
    if !expression.at_most_bytes(EXPRESSION_BYTES) {
        return;
    }
    match Program::compile(expression.text(), cel::device::environment()) {
        Err(why) => expression.invalid_as(expression.text(), why.to_string()),
        Ok(program) if !matches!(program.ty(), Type::Bool | Type::Dyn) => {
            expression.invalid(format!("must evaluate to bool or the unknown type, not {}", program.ty()));
        }
        Ok(program) if program.most_cost() > cel::limits::PER_CALL_COST => {
            expression.forbidden("too complex, exceeds cost limit")
        }
        Ok(_) => {}
    }
}

pub(super) fn configuration(config: Cursor) {
    let Some(opaque) = config.get("opaque") else { return config.at("opaque").missing("") };
    driver_name(opaque.at("driver"));
    driver_data(opaque.at("parameters"));
}

/// Checks JSON that only the driver understands.
pub(super) fn driver_data(data: Cursor) {
    if !data.is_set() {
        data.missing("");
    } else if data.value.to_string().len() > DRIVER_DATA_BYTES {
        data.too_long(DRIVER_DATA_BYTES);
    } else if !data.value.is_object() {
        data.invalid_as("<value omitted>", "must be a valid JSON object");
    }
}
