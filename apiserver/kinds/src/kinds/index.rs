//! Kinds by the words of a request: a hash lookup and no allocation.

use std::collections::HashMap;
use std::sync::Arc;

use smol_str::SmolStr;

use super::Kind;

/// A set of served kinds. Groups stand in discovery order, versions preferred first.
pub struct Kinds {
    all: Vec<Arc<Kind>>,
    /// Few groups share a plural, so that the rest of the search is short. In the order of `all`.
    by_plural: HashMap<SmolStr, Vec<Arc<Kind>>>,
    /// Versions of custom resources that no request can name, but policies and webhooks can.
    unserved: Vec<Arc<Kind>>,
}

impl Kinds {
    pub fn new(all: Vec<Arc<Kind>>) -> Kinds {
        let mut by_plural: HashMap<SmolStr, Vec<Arc<Kind>>> = HashMap::new();
        for kind in &all {
            by_plural.entry(kind.plural.clone()).or_default().push(kind.clone());
        }
        Kinds { all, by_plural, unserved: Vec::new() }
    }

    pub fn set_unserved(&mut self, unserved: Vec<Arc<Kind>>) {
        self.unserved = unserved;
    }

    /// All kinds that show the same stored objects as this one, whether they are served or not.
    pub fn versions_of<'k>(&'k self, kind: &'k Kind) -> impl Iterator<Item = &'k Kind> {
        let candidates = self.by_plural.get(&kind.plural).into_iter().flatten().chain(&self.unserved);
        candidates
            .map(|other| &**other)
            .filter(move |other| kind.prefix().is_some() && other.prefix() == kind.prefix())
    }

    pub fn all(&self) -> &[Arc<Kind>] {
        &self.all
    }

    pub fn lookup(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<Kind>> {
        self.by_plural.get(plural)?.iter().find(|kind| kind.version == version && kind.group == group)
    }

    pub fn lookup_kind(&self, group: &str, version: &str, kind: &str) -> Option<&Arc<Kind>> {
        self.all.iter().find(|known| known.kind == kind && known.version == version && known.group == group)
    }

    /// The kind of this resource in the group's preferred version.
    pub fn lookup_resource(&self, group: &str, plural: &str) -> Option<&Arc<Kind>> {
        self.by_plural.get(plural)?.iter().find(|kind| kind.group == group)
    }

    pub fn has_version(&self, group: &str, version: &str) -> bool {
        self.all.iter().any(|kind| kind.group == group && kind.version == version)
    }

    /// In discovery order, the core group first.
    pub fn groups(&self) -> Vec<&str> {
        let mut groups: Vec<&str> = Vec::new();
        for kind in &self.all {
            if !groups.contains(&kind.group.as_str()) {
                groups.push(&kind.group);
            }
        }
        groups
    }

    /// All versions of a group, preferred first.
    pub fn versions(&self, group: &str) -> Vec<&str> {
        let mut versions: Vec<&str> = Vec::new();
        for kind in self.all.iter().filter(|kind| kind.group == group) {
            if !versions.contains(&kind.version.as_str()) {
                versions.push(&kind.version);
            }
        }
        versions
    }
}
