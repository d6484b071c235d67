//! Node selectors and node selector terms, of pods and of volumes.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{NodeSelector, NodeSelectorRequirement, NodeSelectorTerm};

use super::index::Anchors;
use super::snapshot::NodeInfo;

/// One term must match. A missing selector selects every node.
pub fn selects(selector: Option<&NodeSelector>, node: &NodeInfo) -> bool {
    selector.is_none_or(|selector| selector.node_selector_terms.iter().any(|term| matches(term, node)))
}

/// All requirements of a term; a term without any matches nothing.
pub fn matches(term: &NodeSelectorTerm, node: &NodeInfo) -> bool {
    let by_label = term.match_expressions.iter().flatten().map(|rule| (rule, node.label(&rule.key)));
    let by_field = term.match_fields.iter().flatten().map(|rule| (rule, field(rule, node)));
    let mut rules = by_label.chain(by_field).peekable();
    rules.peek().is_some() && rules.all(|(rule, have)| satisfies(rule, have))
}

/// The only nodes that can be selected, if every term names some.
pub fn names(selector: &NodeSelector) -> Option<BTreeSet<&str>> {
    let mut names = BTreeSet::new();
    for term in &selector.node_selector_terms {
        let rules = term.match_fields.iter().flatten().filter(|rule| rule.operator == "In");
        let sets =
            rules.map(|rule| rule.values.iter().flatten().map(String::as_str).collect::<BTreeSet<_>>());
        names.extend(sets.reduce(|a, b| &a & &b)?);
    }
    Some(names)
}

pub fn anchors(selector: &NodeSelector) -> Anchors<'_> {
    let mut anchors = Vec::new();
    for term in &selector.node_selector_terms {
        let rule = term.match_expressions.iter().flatten().find(|rule| rule.operator == "In")?;
        anchors.extend(rule.values.iter().flatten().map(|value| (rule.key.as_str(), value.as_str())));
    }
    Some(anchors)
}

/// For terms of the configuration file, which no apiserver has validated.
pub fn validate(term: &NodeSelectorTerm) -> Result<(), String> {
    for rule in term.match_expressions.iter().chain(&term.match_fields).flatten() {
        match (rule.operator.as_str(), rule.values.as_deref().unwrap_or_default()) {
            ("In" | "NotIn", [_, ..]) | ("Exists" | "DoesNotExist", []) => {}
            ("Gt" | "Lt", [bound]) if bound.parse::<i64>().is_ok() => {}
            _ => {
                let remedy =
                    "In or NotIn with values, Exists or DoesNotExist without, Gt or Lt with one number";
                return Err(format!("the rule for {:?} must be {remedy}", rule.key));
            }
        }
    }
    Ok(())
}

fn field<'a>(rule: &NodeSelectorRequirement, node: &'a NodeInfo) -> Option<&'a str> {
    (rule.key == "metadata.name").then_some(node.name.as_str())
}

fn satisfies(rule: &NodeSelectorRequirement, have: Option<&str>) -> bool {
    let values = || rule.values.iter().flatten();
    match rule.operator.as_str() {
        "In" => have.is_some_and(|have| values().any(|value| value == have)),
        "NotIn" => !have.is_some_and(|have| values().any(|value| value == have)),
        "Exists" => have.is_some(),
        "DoesNotExist" => have.is_none(),
        "Gt" => compare(have, values().next()).is_some_and(|(have, bound)| have > bound),
        "Lt" => compare(have, values().next()).is_some_and(|(have, bound)| have < bound),
        // Validation admits no other operator.
        _ => false,
    }
}

fn compare(have: Option<&str>, bound: Option<&String>) -> Option<(i64, i64)> {
    Some((have?.parse().ok()?, bound?.parse().ok()?))
}
