//! `spec.resources`: the requests and limits that all containers of a pod share (KEP-2837).

use balsa_machinery::quota::{Amounts, Side, amount_of, amounts, is_pod_level, of_container, of_pod};
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::resources;
use crate::kinds::cursor::Cursor;
use crate::kinds::resource_names;
use crate::walk::{child, items, set_absent};

const HUGE_PAGES: &str = "hugepages-";

/// A pod requests what its containers request, or else its limit. It gets a limit if all containers have one.
/// This runs after admission, so that injected containers count.
pub(super) fn default(spec: &mut Value) {
    let (requests, mut limits) = (amounts(spec, "/resources/requests"), amounts(spec, "/resources/limits"));
    if requests.is_empty() && limits.is_empty() {
        return;
    }
    let mut pages = of_containers(spec, Side::Limits);
    pages.retain(|name, _| {
        name.starts_with(HUGE_PAGES) && !requests.contains_key(name) && !limits.contains_key(name)
    });
    fill(spec, Side::Limits, &pages);
    limits.append(&mut pages);
    let mut requested = of_containers(spec, Side::Requests);
    requested.retain(|name, _| !name.starts_with(HUGE_PAGES));
    fill(spec, Side::Requests, &requested);
    fill(spec, Side::Requests, &limits);
    fill(spec, Side::Limits, &implied_limits(spec));
}

fn implied_limits(spec: &Value) -> Amounts {
    let (mut limits, sums) = (amounts(spec, "/resources/requests"), of_containers(spec, Side::Limits));
    let containers = ["/containers", "/initContainers", "/ephemeralContainers"].map(|list| items(spec, list));
    limits.retain(|name, _| {
        containers.into_iter().flatten().all(|one| !one["resources"]["limits"][name].is_null())
    });
    limits.into_iter().map(|(name, request)| (name.clone(), request.max(amount_of(&sums, &name)))).collect()
}

/// A client that does not know the field cannot remove it.
pub(super) fn keep_if_absent(new: &mut Value, old: &Value) {
    if let Some(resources) = old["spec"].get("resources") {
        set_absent(child(new, "spec"), "resources", resources.clone());
    }
}

fn fill(spec: &mut Value, side: Side, defaults: &Amounts) {
    for (name, amount) in defaults.iter().filter(|(name, _)| is_pod_level(name)) {
        set_absent(child(child(spec, "resources"), side.name()), name, amount.to_string());
    }
}

fn of_containers(spec: &Value, side: Side) -> Amounts {
    let bare = json!({"spec": {"containers": spec["containers"], "initContainers": spec["initContainers"]}});
    of_pod(&bare, side, |container| of_container(container, side))
}

pub(super) fn validate(spec: Cursor) {
    let Some(shared) = spec.get("resources") else { return };
    if spec.at("os.name").text() == "windows" {
        return shared.forbidden("may not be set for a windows pod");
    }
    shared.forbid_all(&["claims"], "claims may not be set for Resources at pod-level");
    resources::amounts_named(shared, resource_names::any);
    for side in [Side::Limits, Side::Requests] {
        cover(shared.at(side.name()), side, &of_containers(spec.value, side));
    }
    let limits = amounts(shared.value, "/limits");
    for (index, container) in spec.at("containers").items().enumerate() {
        for (name, own) in of_container(container.value, Side::Limits) {
            if let Some(limit) = limits.get(&name).filter(|limit| own > **limit) {
                let path = format!("{}.containers[{index}][{name}].limits", shared.path());
                let detail = format!("must be less than or equal to pod limits of {limit}");
                shared.report(FieldError::invalid(path, own.to_string(), detail));
            }
        }
    }
}

/// The containers together may exceed the pod's limits of cpu and memory, and nothing else.
fn cover(list: Cursor, side: Side, of_containers: &Amounts) {
    for (name, amount) in list.entries() {
        if !is_pod_level(name) && resource_names::any(name).is_empty() {
            amount.report(FieldError::not_supported(amount.path(), name, &["cpu", HUGE_PAGES, "memory"]));
        } else if (side == Side::Requests || name.starts_with(HUGE_PAGES))
            && let (Some(own), Some(sum)) = (amount.quantity(), of_containers.get(name))
            && own < *sum
        {
            let detail =
                format!("must be greater than or equal to aggregate container {} of {sum}", side.name());
            amount.invalid_as(own.to_string(), detail);
        }
    }
}
