//! Evaluates the required node affinity of a pod or a volume.

use k8s_openapi::api::core::v1::{Node, NodeSelector, NodeSelectorRequirement};

/// One term must match with all its requirements. An empty term matches nothing.
pub fn selects(selector: &NodeSelector, node: &Node) -> bool {
    selector.node_selector_terms.iter().any(|term| {
        let labels = term.match_expressions.iter().flatten().map(|rule| holds(rule, label(node, &rule.key)));
        // Validation admits no field but the name.
        let fields = term.match_fields.iter().flatten().map(|rule| holds(rule, node.metadata.name.as_ref()));
        labels.chain(fields).reduce(|all, next| all && next) == Some(true)
    })
}

pub fn label<'a>(node: &'a Node, name: &str) -> Option<&'a String> {
    node.metadata.labels.as_ref()?.get(name)
}

fn holds(rule: &NodeSelectorRequirement, value: Option<&String>) -> bool {
    let values = rule.values.as_deref().unwrap_or_default();
    let number = |text: Option<&String>| text?.parse::<i64>().ok();
    let numbers = number(value).zip(number(values.first()));
    match rule.operator.as_str() {
        "In" => value.is_some_and(|value| values.contains(value)),
        "NotIn" => value.is_none_or(|value| !values.contains(value)),
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers.is_some_and(|(value, bound)| value > bound),
        "Lt" => numbers.is_some_and(|(value, bound)| value < bound),
        _ => false,
    }
}
