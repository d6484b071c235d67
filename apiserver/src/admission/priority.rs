//! Priority: the name of a class becomes a number in the pod.

use balsa_kinds::walk::{child, flag, int, set, set_absent, text};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Operation};

/// Known even before their objects are there: the control plane's own pods use them.
const SYSTEM_CLASSES: &[(&str, i64)] =
    &[("system-cluster-critical", 2_000_000_000), ("system-node-critical", 2_000_001_000)];

struct Class {
    name: String,
    value: i64,
    preemption: String,
}

pub(super) fn admit(
    ctx: &AdmissionContext<'_>,
    object: &mut Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if ctx.creates_pod() {
        return new_pod(ctx, object);
    }
    let updates_pod = ctx.operation == Operation::Update && ctx.is("", "pods") && ctx.subresource.is_empty();
    // Clients that do not know the fields leave them out.
    if let Some(spec) = old.filter(|_| updates_pod).and_then(|old| old.get("spec")) {
        for field in ["priority", "preemptionPolicy"] {
            if let Some(value) = spec.get(field) {
                set_absent(child(object, "spec"), field, value.clone());
            }
        }
    }
    Ok(())
}

/// At most one class is the default.
pub(super) fn validate(ctx: &AdmissionContext<'_>, class: &Value) -> Result<(), ApiError> {
    let writes = matches!(ctx.operation, Operation::Create | Operation::Update);
    if !writes || !ctx.is("scheduling.k8s.io", "priorityclasses") || !flag(class, "/globalDefault") {
        return Ok(());
    }
    let own = text(class, "/metadata/name");
    let classes = ctx.list("scheduling.k8s.io", "priorityclasses", "")?;
    let other = classes.iter().find(|other| other.name != own && flag(&other.value(), "/globalDefault"));
    let Some(other) = other else { return Ok(()) };
    let why =
        format!("PriorityClass {} is already marked as default. Only one default can exist", other.name);
    Err(ctx.forbidden(&why))
}

fn new_pod(ctx: &AdmissionContext<'_>, pod: &mut Value) -> Result<(), ApiError> {
    let name = text(pod, "/spec/priorityClassName").to_owned();
    let class = if name.is_empty() { default_class(ctx)? } else { named(ctx, &name)? };
    let refused = |what: &str, given: &str, computed: &str| {
        ctx.forbidden(&format!(
            "the {what} ({given}) must not be provided in pod spec; priority admission controller computed {computed} \
             from the given PriorityClass name"
        ))
    };
    if let Some(given) = int(pod, "/spec/priority").filter(|given| *given != class.value) {
        return Err(refused("integer value of priority", &given.to_string(), &class.value.to_string()));
    }
    if let Some(given) = pod["spec"]["preemptionPolicy"].as_str().filter(|given| *given != class.preemption) {
        return Err(refused("string value of PreemptionPolicy", given, &class.preemption));
    }
    let spec = child(pod, "spec");
    if !class.name.is_empty() {
        set(spec, "priorityClassName", class.name);
    }
    set(spec, "priority", class.value);
    set(spec, "preemptionPolicy", class.preemption);
    Ok(())
}

fn named(ctx: &AdmissionContext<'_>, name: &str) -> Result<Class, ApiError> {
    if let Some(object) = ctx.get("scheduling.k8s.io", "priorityclasses", "", name)? {
        return Ok(class_of(&object.value()));
    }
    let system = SYSTEM_CLASSES.iter().find(|(known, _)| *known == name);
    let Some((_, value)) = system else {
        return Err(ctx.forbidden(&format!("no PriorityClass with name {name} was found")));
    };
    Ok(Class { name: name.to_owned(), value: *value, preemption: "PreemptLowerPriority".to_owned() })
}

/// The lowest of the classes marked as default; without one, zero.
fn default_class(ctx: &AdmissionContext<'_>) -> Result<Class, ApiError> {
    let classes = ctx.list("scheduling.k8s.io", "priorityclasses", "")?;
    let defaults = classes.iter().map(|class| class.value()).filter(|class| flag(class, "/globalDefault"));
    let lowest = defaults.map(|class| class_of(&class)).min_by_key(|class| class.value);
    Ok(lowest.unwrap_or_else(|| Class {
        name: String::new(),
        value: 0,
        preemption: "PreemptLowerPriority".to_owned(),
    }))
}

fn class_of(class: &Value) -> Class {
    let preemption = match text(class, "/preemptionPolicy") {
        "" => "PreemptLowerPriority",
        policy => policy,
    };
    Class {
        name: text(class, "/metadata/name").to_owned(),
        value: int(class, "/value").unwrap_or(0),
        preemption: preemption.to_owned(),
    }
}
