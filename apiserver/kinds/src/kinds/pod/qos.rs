//! The quality-of-service class: who is evicted first when a node runs short.

pub(crate) use balsa_machinery::json::quantity as parse_quantity;

use serde_json::Value;

use crate::walk::{entries, items};

/// `Guaranteed`: cpu and memory limits everywhere, equal to the requests. `BestEffort`: none anywhere.
/// The resources of the pod as a whole take the place of its containers'.
pub fn class(pod: &Value) -> &'static str {
    if !asks_nothing(&pod["spec"]) {
        let is_requested =
            ["cpu", "memory"].iter().all(|name| amount(&pod["spec"], "requests", name).is_some());
        return if is_requested && is_guaranteed(&pod["spec"]) { "Guaranteed" } else { "Burstable" };
    }
    let containers = || items(pod, "/spec/containers").iter().chain(items(pod, "/spec/initContainers"));
    if containers().all(asks_nothing) {
        return "BestEffort";
    }
    if containers().all(is_guaranteed) { "Guaranteed" } else { "Burstable" }
}

fn asks_nothing(container: &Value) -> bool {
    ["cpu", "memory"].iter().all(|name| amount(container, "requests", name).is_none())
        && ["cpu", "memory"].iter().all(|name| amount(container, "limits", name).is_none())
}

fn is_guaranteed(container: &Value) -> bool {
    ["cpu", "memory"].iter().all(|name| {
        let limit = amount(container, "limits", name);
        let is_requested = !container["resources"]["requests"][name].is_null();
        let request = if is_requested { amount(container, "requests", name) } else { limit };
        limit.is_some() && limit == request
    })
}

/// Thousandths; `None` unless the amount is positive.
fn amount(container: &Value, side: &str, name: &str) -> Option<i64> {
    let (_, quantity) = entries(container, &format!("/resources/{side}")).find(|(key, _)| *key == name)?;
    let parsed = parse_quantity(quantity)?;
    (!parsed.is_zero() && !parsed.is_negative()).then(|| parsed.milli_value())
}
