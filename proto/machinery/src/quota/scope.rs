//! Scopes: a quota may count only some pods or claims.

use std::collections::BTreeSet;

use serde_json::Value;

use super::amounts::{Side, amounts, of_container};
use crate::json::{int, items, text};

/// What scopes ask about an object.
pub(super) enum Scoped {
    Pod {
        is_terminating: bool,
        is_best_effort: bool,
        crosses_namespaces: bool,
        priority_class: BTreeSet<String>,
    },
    /// With the names of its volume attributes classes.
    Claim(BTreeSet<String>),
    /// Quotas with scopes do not count it.
    Other,
}

impl Scoped {
    pub fn pod(pod: &Value) -> Scoped {
        Scoped::Pod {
            is_terminating: is_terminating(pod),
            is_best_effort: is_best_effort(pod),
            crosses_namespaces: crosses_namespaces(pod),
            priority_class: names([text(pod, "/spec/priorityClassName")]),
        }
    }

    pub fn claim(claim: &Value) -> Scoped {
        Scoped::Claim(names([
            text(claim, "/spec/volumeAttributesClassName"),
            text(claim, "/status/currentVolumeAttributesClassName"),
            text(claim, "/status/modifyVolumeStatus/targetVolumeAttributesClassName"),
        ]))
    }

    /// All scopes of the quota hold for the object.
    pub fn is_counted_by(&self, quota: &Value) -> bool {
        let plain = items(quota, "/spec/scopes").iter().filter_map(Value::as_str);
        let selected = items(quota, "/spec/scopeSelector/matchExpressions");
        plain.into_iter().all(|scope| self.has(scope, "Exists", &[]))
            && selected.iter().all(|requirement| {
                self.has(
                    text(requirement, "/scopeName"),
                    text(requirement, "/operator"),
                    items(requirement, "/values"),
                )
            })
    }

    fn has(&self, scope: &str, operator: &str, values: &[Value]) -> bool {
        match self {
            Scoped::Pod { is_terminating, is_best_effort, crosses_namespaces, priority_class } => match scope
            {
                "Terminating" => *is_terminating,
                "NotTerminating" => !is_terminating,
                "BestEffort" => *is_best_effort,
                "NotBestEffort" => !is_best_effort,
                "CrossNamespacePodAffinity" => *crosses_namespaces,
                "PriorityClass" => selects(operator, values, priority_class),
                _ => false,
            },
            Scoped::Claim(classes) => scope == "VolumeAttributesClass" && selects(operator, values, classes),
            Scoped::Other => false,
        }
    }
}

/// No container asks for cpu or memory, nor does the pod as a whole.
fn is_best_effort(pod: &Value) -> bool {
    let containers =
        ["/spec/containers", "/spec/initContainers"].into_iter().flat_map(|list| items(pod, list));
    let asks_nothing = |asked: super::Amounts| {
        !asked.iter().any(|(name, amount)| matches!(name.as_str(), "cpu" | "memory") && !amount.is_zero())
    };
    let sides = [Side::Requests, Side::Limits];
    sides.iter().all(|side| asks_nothing(amounts(pod, &format!("/spec/resources/{}", side.name()))))
        && containers.into_iter().all(|one| sides.iter().all(|side| asks_nothing(of_container(one, *side))))
}

/// It ends by itself.
pub fn is_terminating(pod: &Value) -> bool {
    int(pod, "/spec/activeDeadlineSeconds").is_some()
}

fn names<const N: usize>(names: [&str; N]) -> BTreeSet<String> {
    names.into_iter().filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

fn selects(operator: &str, values: &[Value], names: &BTreeSet<String>) -> bool {
    let is_listed = |name: &String| values.iter().any(|value| value.as_str() == Some(name));
    match operator {
        "Exists" => !names.is_empty(),
        "DoesNotExist" => names.is_empty(),
        "In" => names.iter().any(is_listed),
        "NotIn" => names.is_empty() || !names.iter().all(is_listed),
        _ => false,
    }
}

fn crosses_namespaces(pod: &Value) -> bool {
    let of = |sort: &str| {
        let place = format!("/spec/affinity/{sort}");
        let required = items(pod, &format!("{place}/requiredDuringSchedulingIgnoredDuringExecution")).iter();
        let preferred =
            items(pod, &format!("{place}/preferredDuringSchedulingIgnoredDuringExecution")).iter();
        required.chain(preferred.filter_map(|term| term.get("podAffinityTerm")))
    };
    of("podAffinity")
        .chain(of("podAntiAffinity"))
        .any(|term| !items(term, "/namespaces").is_empty() || term.get("namespaceSelector").is_some())
}
