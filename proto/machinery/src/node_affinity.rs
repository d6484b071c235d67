//! Matches node selectors against a node. The scheduler, the DaemonSet controller and the node agent must agree on this.

use k8s_openapi::api::core::v1::{Node, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PodSpec};

use crate::labels::{self, Labels};

/// The parts of a node that a selector can see.
#[derive(Clone, Copy)]
pub struct Candidate<'a> {
    pub name: &'a str,
    pub labels: Option<&'a Labels>,
}

impl<'a> From<&'a Node> for Candidate<'a> {
    fn from(node: &'a Node) -> Self {
        Self {
            name: node.metadata.name.as_deref().unwrap_or_default(),
            labels: node.metadata.labels.as_ref(),
        }
    }
}

/// Checks a pod's `nodeSelector` and its required node affinity.
pub fn admits(spec: &PodSpec, node: Candidate<'_>) -> bool {
    labels::includes(spec.node_selector.as_ref(), node.labels) && selects(required(spec), node)
}

pub fn required(spec: &PodSpec) -> Option<&NodeSelector> {
    spec.affinity
        .as_ref()?
        .node_affinity
        .as_ref()?
        .required_during_scheduling_ignored_during_execution
        .as_ref()
}

/// One term must match. A missing selector selects every node.
pub fn selects(selector: Option<&NodeSelector>, node: Candidate<'_>) -> bool {
    selector.is_none_or(|selector| selector.node_selector_terms.iter().any(|term| matches(term, node)))
}

/// All requirements must hold. A term without any matches no node.
pub fn matches(term: &NodeSelectorTerm, node: Candidate<'_>) -> bool {
    let by_label =
        term.match_expressions.iter().flatten().map(|rule| (rule, labels::get(node.labels, &rule.key)));
    let by_field = term
        .match_fields
        .iter()
        .flatten()
        .map(|rule| (rule, (rule.key == "metadata.name").then_some(node.name)));
    let mut rules = by_label.chain(by_field).peekable();
    rules.peek().is_some() && rules.all(|(rule, have)| satisfies(rule, have))
}

fn satisfies(rule: &NodeSelectorRequirement, have: Option<&str>) -> bool {
    let values = rule.values.as_deref().unwrap_or_default();
    let order = || Some(have?.parse::<i64>().ok()?.cmp(&values.first()?.parse().ok()?));
    match rule.operator.as_str() {
        "Gt" => order().is_some_and(|order| order.is_gt()),
        "Lt" => order().is_some_and(|order| order.is_lt()),
        operator => labels::satisfies(operator, values, have),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_operator_selects_as_upstream_does() {
        let labels = Labels::from([("cores".into(), "8".into())]);
        let node = Candidate { name: "n1", labels: Some(&labels) };
        for (list, key, operator, value, expected) in [
            ("matchExpressions", "cores", "In", "8", true),
            ("matchExpressions", "cores", "NotIn", "8", false),
            ("matchExpressions", "zone", "NotIn", "a", true),
            ("matchExpressions", "zone", "Exists", "", false),
            ("matchExpressions", "zone", "DoesNotExist", "", true),
            ("matchExpressions", "cores", "Gt", "8", false),
            ("matchExpressions", "cores", "Lt", "10", true),
            ("matchExpressions", "zone", "Lt", "10", false),
            ("matchFields", "metadata.name", "In", "n1", true),
            ("matchFields", "metadata.uid", "In", "n1", false),
        ] {
            let term = json!({list: [{"key": key, "operator": operator, "values": [value]}]});
            assert_eq!(matches(&serde_json::from_value(term.clone()).unwrap(), node), expected, "{term}");
        }
        assert!(!matches(&NodeSelectorTerm::default(), node));
    }
}
