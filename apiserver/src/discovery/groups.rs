//! Groups and versions in the order of discovery, whoever answers them: by the priorities of their API services.
//!
//! Source: k8s.io/apiserver `endpoints/discovery/aggregated` (order).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use balsa_kinds::kinds::Kinds;
use balsa_kinds::priority::{Priority, rank};

use super::metrics;
use crate::backends::aggregated::{Aggregated, Documents};

pub struct Group<'a> {
    /// Empty: the core group.
    pub name: &'a str,
    /// The preferred one first.
    pub versions: Vec<Version<'a>>,
}

pub struct Version<'a> {
    pub name: &'a str,
    pub answers: Answers<'a>,
    priority: Priority,
}

pub enum Answers<'a> {
    Here,
    /// The built-in Metrics API.
    Metrics,
    Elsewhere(&'a Documents),
}

pub fn groups<'a>(kinds: &'a Kinds, aggregated: &'a Aggregated) -> Vec<Group<'a>> {
    let mut versions: BTreeMap<&str, Vec<Version<'a>>> = BTreeMap::new();
    for group in kinds.groups() {
        for name in kinds.versions(group) {
            let priority = aggregated.local_priority(group, name);
            versions.entry(group).or_default().push(Version { name, answers: Answers::Here, priority });
        }
    }
    if metrics::is_served(kinds, aggregated) {
        let version = |name| Version { name, answers: Answers::Metrics, priority: metrics::PRIORITY };
        versions.entry(metrics::GROUP).or_default().extend(metrics::VERSIONS.map(version));
    }
    for followed in aggregated.all() {
        let (name, priority) = (followed.backend.version.as_str(), followed.priority);
        let answers = Answers::Elsewhere(&followed.documents);
        versions.entry(&followed.backend.group).or_default().push(Version { name, answers, priority });
    }
    let mut groups: Vec<Group<'a>> =
        versions.into_iter().map(|(name, versions)| Group { name, versions }).collect();
    for group in &mut groups {
        group.versions.sort_by_cached_key(|version| (Reverse(version.priority.version), rank(version.name)));
    }
    // Those of the same priority stay in the order of their names.
    groups.sort_by_key(|group| Reverse(group.versions.iter().map(|version| version.priority.group).max()));
    groups
}
