//! Terms of pod affinity and anti-affinity, and the pods that they select.

use std::collections::HashMap;

use balsa_machinery::labels::Labels;
use k8s_openapi::api::core::v1::{Pod, PodAffinityTerm};

use super::Footprint;
use crate::selector::{Rule, Selector};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Term {
    pub relation: Relation,
    pub topology_key: String,
    pub selector: Selector,
    namespaces: Vec<String>,
    namespace_selector: Option<Selector>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Relation {
    Affinity,
    AntiAffinity,
    /// The weight is negative for anti-affinity.
    Preferred(i64),
}

impl Term {
    pub fn all_of(pod: &Pod) -> Vec<Self> {
        let mut terms = Vec::new();
        let Some(affinity) = pod.spec.as_ref().and_then(|spec| spec.affinity.as_ref()) else { return terms };
        let mut add = |relation, term| terms.push(Self::new(relation, term, pod));
        if let Some(near) = &affinity.pod_affinity {
            for term in near.required_during_scheduling_ignored_during_execution.iter().flatten() {
                add(Relation::Affinity, term);
            }
            for term in near.preferred_during_scheduling_ignored_during_execution.iter().flatten() {
                add(Relation::Preferred(term.weight.into()), &term.pod_affinity_term);
            }
        }
        if let Some(far) = &affinity.pod_anti_affinity {
            for term in far.required_during_scheduling_ignored_during_execution.iter().flatten() {
                add(Relation::AntiAffinity, term);
            }
            for term in far.preferred_during_scheduling_ignored_during_execution.iter().flatten() {
                add(Relation::Preferred(-i64::from(term.weight)), &term.pod_affinity_term);
            }
        }
        terms
    }

    pub fn selects(&self, pod: &Footprint, namespaces: &HashMap<String, Labels>) -> bool {
        self.matches(&pod.key.namespace, pod.labels(), namespaces)
    }

    pub fn matches(
        &self,
        namespace: &str,
        labels: Option<&Labels>,
        namespaces: &HashMap<String, Labels>,
    ) -> bool {
        let by_labels = |selector: &Selector| selector.matches(namespaces.get(namespace));
        self.selector.matches(labels)
            && (self.namespaces.iter().any(|name| name == namespace)
                || self.namespace_selector.as_ref().is_some_and(by_labels))
    }

    /// The namespace of all selected pods, if there is only one.
    pub fn namespace(&self) -> Option<&str> {
        (self.namespaces.len() == 1 && self.namespace_selector.is_none()).then(|| self.namespaces[0].as_str())
    }

    fn new(relation: Relation, term: &PodAffinityTerm, pod: &Pod) -> Self {
        let mut namespaces = term.namespaces.clone().unwrap_or_default();
        if namespaces.is_empty() && term.namespace_selector.is_none() {
            namespaces.extend(pod.metadata.namespace.clone());
        }
        let own = pod.metadata.labels.as_ref();
        Self {
            relation,
            topology_key: term.topology_key.clone(),
            selector: Selector::new(term.label_selector.as_ref())
                .with_keys(term.match_label_keys.as_deref(), Rule::In, own)
                .with_keys(term.mismatch_label_keys.as_deref(), Rule::NotIn, own),
            namespaces,
            namespace_selector: term
                .namespace_selector
                .as_ref()
                .map(|selector| Selector::new(Some(selector))),
        }
    }
}
