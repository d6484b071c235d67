//! Validates node selectors, and derives index keys from them.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{NodeSelector, NodeSelectorTerm};

use crate::index::Anchors;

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
