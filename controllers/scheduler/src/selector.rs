//! Converts label selectors to a form that can be combined, compared and indexed.

use balsa_machinery::labels::Labels;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use crate::index::Anchors;

/// All rules must hold; the default selects everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Selector(Vec<(String, Rule)>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Rule {
    In(Vec<String>),
    NotIn(Vec<String>),
    Exists,
    DoesNotExist,
}

impl Selector {
    /// A missing selector selects nothing.
    pub fn new(selector: Option<&LabelSelector>) -> Self {
        let Some(selector) = selector else { return Self(vec![(String::new(), Rule::In(Vec::new()))]) };
        let mut all = Self::of_labels(selector.match_labels.as_ref());
        for expression in selector.match_expressions.iter().flatten() {
            let mut values = expression.values.clone().unwrap_or_default();
            // A value that stood twice would make an index yield its pods twice.
            values.sort();
            values.dedup();
            let rule = match expression.operator.as_str() {
                "NotIn" => Rule::NotIn(values),
                "Exists" => Rule::Exists,
                "DoesNotExist" => Rule::DoesNotExist,
                _ => Rule::In(values),
            };
            all.0.push((expression.key.clone(), rule));
        }
        all
    }

    pub fn of_labels(labels: Option<&Labels>) -> Self {
        Self(
            labels
                .into_iter()
                .flatten()
                .map(|(key, value)| (key.clone(), Rule::In(vec![value.clone()])))
                .collect(),
        )
    }

    pub fn and(mut self, other: &Self) -> Self {
        self.0.extend_from_slice(&other.0);
        self
    }

    /// Adds a rule for each of a pod's own labels that `keys` names (KEP-3243, KEP-3633).
    pub fn with_keys(
        mut self,
        keys: Option<&[String]>,
        rule: fn(Vec<String>) -> Rule,
        own: Option<&Labels>,
    ) -> Self {
        let named = keys.into_iter().flatten().filter_map(|key| own?.get_key_value(key));
        self.0.extend(named.map(|(key, value)| (key.clone(), rule(vec![value.clone()]))));
        self
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn matches(&self, labels: Option<&Labels>) -> bool {
        self.0.iter().all(|(key, rule)| {
            let have = labels.and_then(|labels| labels.get(key));
            match rule {
                Rule::In(values) => have.is_some_and(|have| values.contains(have)),
                Rule::NotIn(values) => have.is_none_or(|have| !values.contains(have)),
                Rule::Exists => have.is_some(),
                Rule::DoesNotExist => have.is_none(),
            }
        })
    }

    /// For each `In` rule, the labels of which a selected object has one.
    pub fn demands(&self) -> impl Iterator<Item = Vec<(&str, &str)>> {
        self.0.iter().filter_map(|(key, rule)| {
            let Rule::In(values) = rule else { return None };
            Some(values.iter().map(|value| (key.as_str(), value.as_str())).collect())
        })
    }

    pub fn anchors(&self) -> Anchors<'_> {
        self.demands().next()
    }
}
