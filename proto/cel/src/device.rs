//! Evaluates device selectors.
//! Their environment has the variable `device` and `cel.bind`. The sizes are the bounds of a ResourceSlice.

use std::sync::{Arc, LazyLock};

use serde_json::{Value as Json, json};

use super::error::failed;
use super::limits::PER_CALL_COST;
use super::shape::{Field, Kind, Object, Shape};
use super::{Cost, Environment, EvalError, Program, Value, Variable, Variables};

static DEVICE: LazyLock<Arc<Shape>> = LazyLock::new(device);

pub fn environment() -> &'static Environment {
    static ENVIRONMENT: LazyLock<Environment> =
        LazyLock::new(|| Environment::new().with("device", Variable::Shaped(DEVICE.clone())).with_bindings());
    &ENVIRONMENT
}

/// Evaluates a selector for one item of a ResourceSlice's `spec.devices`.
pub fn selects(selector: &Program, driver: &str, device: &Json) -> Result<bool, EvalError> {
    let by_domain = |field: &str, value_of: fn(&Json) -> &Json| {
        let mut domains = json!({});
        for (name, entry) in device[field].as_object().into_iter().flatten() {
            let (domain, name) = name.split_once('/').unwrap_or((driver, name));
            domains[domain][name] = value_of(entry).clone();
        }
        domains
    };
    let device = json!({
        "driver": driver,
        "allowMultipleAllocations": device["allowMultipleAllocations"] == true,
        "attributes": by_domain("attributes", |attribute| attribute),
        "capacity": by_domain("capacity", |capacity| &capacity["value"]),
    });
    let variables = Variables::new().typed("device", &device, &DEVICE);
    match selector.evaluate(&variables, &mut Cost::new(PER_CALL_COST as i64))? {
        Value::Bool(is_selected) => Ok(is_selected),
        other => {
            Err(failed(format!("CEL result of type {} could not be converted to bool", other.type_name())))
        }
    }
}

fn device() -> Arc<Shape> {
    let shape = |kind, most| Arc::new(Shape { kind, nullable: false, most, least_bytes: 1 });
    let by_domain_and_name = |each| shape(Kind::Domains(shape(Kind::Map(each), 32)), 32);
    let fields = [
        ("driver", shape(Kind::String, 63)),
        ("allowMultipleAllocations", shape(Kind::Bool, 1)),
        ("attributes", by_domain_and_name(shape(Kind::Attribute, 64))),
        ("capacity", by_domain_and_name(shape(Kind::Quantity, 0))),
    ];
    let fields = fields.map(|(name, shape)| (name.to_owned(), Field { name: name.to_owned(), shape })).into();
    shape(Kind::Object(Arc::new(Object { name: "kubernetes.DRADevice".to_owned(), fields })), 0)
}
