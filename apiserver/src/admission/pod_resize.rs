//! PodResizeValidator: refuses a resize that the pod's node could never grant.

use balsa_kinds::walk::text;
use balsa_machinery::Quantity;
use balsa_machinery::quota::{Side, add, amount_of, amounts, of_container, of_pod};
use balsa_schema::error::{ApiError, StatusCause};
use serde_json::Value;

use super::AdmissionContext;

pub(super) fn validate(ctx: &AdmissionContext<'_>, pod: &Value, old: Option<&Value>) -> Result<(), ApiError> {
    let is_resize = ctx.subresource == "resize" && ctx.is("", "pods");
    let name = text(pod, "/spec/nodeName");
    if !is_resize || name.is_empty() || old.is_none_or(|old| old["spec"] == pod["spec"]) {
        return Ok(());
    }
    let Some(node) = ctx.get("", "nodes", "", name)? else {
        return Err(ctx.forbidden(&format!("node {name:?} not found")));
    };
    let refuse = |reason: &str, why: String| {
        let cause = StatusCause { reason: reason.to_owned(), ..StatusCause::default() };
        Err(ctx.forbidden(&why).with_causes(vec![cause]))
    };
    if let Some(system) = node.labels().get("kubernetes.io/os").filter(|system| *system != "linux") {
        let why = format!("pod resize is only supported on linux nodes, node {name:?} is {system:?}");
        return refuse("UnsupportedPlatform", why);
    }
    match shortages(pod, &node.value()).join("; ").as_str() {
        "" => Ok(()),
        all => refuse("NodeCapacity", format!("node didn't have enough allocatable resources: {all}")),
    }
}

fn shortages(pod: &Value, node: &Value) -> Vec<String> {
    let mut requests = of_pod(pod, Side::Requests, |container| of_container(container, Side::Requests));
    add(&mut requests, &amounts(pod, "/spec/overhead"));
    let allocatable = amounts(node, "/status/allocatable");
    let shortage = |name: &str, number: fn(&Quantity) -> i64| {
        let (wanted, most) = (amount_of(&requests, name), amount_of(&allocatable, name));
        (wanted > most)
            .then(|| format!("{name}, requested: {}, allocatable: {}", number(&wanted), number(&most)))
    };
    shortage("cpu", Quantity::milli_value).into_iter().chain(shortage("memory", Quantity::value)).collect()
}
