//! Resource lists as maps, and what the containers of a pod come to together.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::Quantity;
use crate::json::{entries, items, quantity, text};

/// By the name of the resource.
pub type Amounts = BTreeMap<String, Quantity>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Requests,
    Limits,
}

impl Side {
    pub fn name(self) -> &'static str {
        match self {
            Side::Requests => "requests",
            Side::Limits => "limits",
        }
    }
}

/// The list at a JSON pointer.
pub fn amounts(value: &Value, pointer: &str) -> Amounts {
    let listed = entries(value, pointer);
    listed.filter_map(|(name, amount)| Some((name.clone(), quantity(amount)?))).collect()
}

/// What a container asks for itself.
pub fn of_container(container: &Value, side: Side) -> Amounts {
    amounts(container, &format!("/resources/{}", side.name()))
}

/// Zero where nothing is said.
pub fn amount_of(amounts: &Amounts, name: &str) -> Quantity {
    amounts.get(name).copied().unwrap_or(Quantity::ZERO)
}

pub fn add(sum: &mut Amounts, more: &Amounts) {
    for (name, amount) in more {
        let before = amount_of(sum, name);
        sum.insert(name.clone(), before + *amount);
    }
}

fn raise(highest: &mut Amounts, other: &Amounts) {
    for (name, amount) in other {
        if highest.get(name).is_none_or(|known| known < amount) {
            highest.insert(name.clone(), *amount);
        }
    }
}

/// The greater of two in each resource.
pub fn greater(mut one: Amounts, other: &Amounts) -> Amounts {
    raise(&mut one, other);
    one
}

/// The sum of the containers that run side by side, or what starting up needs where that is more. What the pod asks for as
/// a whole takes the place of both. `of` says what counts for one container. Source: KEP-753, KEP-2837.
pub fn of_pod(pod: &Value, side: Side, of: impl Fn(&Value) -> Amounts) -> Amounts {
    let (mut total, mut sidecars, mut start) = (Amounts::new(), Amounts::new(), Amounts::new());
    for container in items(pod, "/spec/containers") {
        add(&mut total, &of(container));
    }
    for container in items(pod, "/spec/initContainers") {
        let asked = of(container);
        // Resources that only the sidecars ask for are in the total already.
        let together: Amounts =
            asked.iter().map(|(name, amount)| (name.clone(), amount_of(&sidecars, name) + *amount)).collect();
        raise(&mut start, &together);
        if text(container, "/restartPolicy") == "Always" {
            add(&mut total, &asked);
            sidecars.extend(together);
        }
    }
    raise(&mut total, &start);
    let whole = amounts(pod, &format!("/spec/resources/{}", side.name()));
    total.extend(whole.into_iter().filter(|(name, _)| is_pod_level(name)));
    total
}

/// Resources that a pod can ask for as a whole.
pub fn is_pod_level(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn requests(spec: Value) -> String {
        let of = |container: &Value| of_container(container, Side::Requests);
        let total = of_pod(&json!({"spec": spec}), Side::Requests, of);
        total.iter().map(|(name, amount)| format!("{name}={amount} ")).collect()
    }

    #[test]
    fn starting_up_counts_where_it_needs_more() {
        let container = |cpu: &str| json!({"resources": {"requests": {"cpu": cpu}}});
        let sidecar = |cpu: &str| json!({"restartPolicy": "Always", "resources": {"requests": {"cpu": cpu}}});
        let cases = [
            (json!({"containers": [container("1"), container("500m")]}), "cpu=1500m "),
            (json!({"containers": [container("1")], "initContainers": [container("2")]}), "cpu=2 "),
            (json!({"containers": [container("1")], "initContainers": [sidecar("2")]}), "cpu=3 "),
            (
                json!({"containers": [container("1")], "initContainers": [sidecar("2"), container("2")]}),
                "cpu=4 ",
            ),
            (
                json!({"containers": [container("1")], "initContainers": [container("2"), sidecar("2")]}),
                "cpu=3 ",
            ),
            (
                json!({"containers": [container("1")], "resources": {"requests": {"cpu": "5", "x/y": "1"}}}),
                "cpu=5 ",
            ),
        ];
        for (spec, expected) in cases {
            assert_eq!(requests(spec.clone()), expected, "{spec}");
        }
    }
}
