//! Translates between the store's keys and the resources that are served today.

use std::collections::HashMap;
use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_machinery::history::Subject;
use balsa_schema::error::ApiError;

use crate::pipeline::{Api, Target};

pub(super) struct Subjects<'a> {
    root: &'a str,
    by_prefix: HashMap<String, Arc<Kind>>,
}

impl<'a> Subjects<'a> {
    pub fn new(api: &'a Api) -> Self {
        let registry = api.registry.load();
        // Of several versions or groups with one prefix, the first stays.
        let kinds = registry.kinds.all().iter().rev();
        let by_prefix = kinds.filter_map(|kind| Some((kind.prefix()?.to_owned(), kind.clone()))).collect();
        Self { root: api.store.prefix(), by_prefix }
    }

    /// Returns `None` for a key of no served resource. The prefix of a resource gives a target without a name.
    pub fn target(&self, key: &[u8]) -> Option<Target> {
        let path = std::str::from_utf8(key).ok()?.strip_prefix(self.root)?;
        let (kind, rest) = path
            .match_indices('/')
            .find_map(|(at, _)| Some((self.by_prefix.get(&path[..at])?, &path[at + 1..])))?;
        let (namespace, name) = rest.split_once('/').unwrap_or(("", rest));
        // A CRD may have been made again with the other scope.
        (rest.is_empty() || kind.namespaced != namespace.is_empty()).then(|| Target {
            kind: kind.clone(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            subresource: String::new(),
        })
    }
}

/// `name` is like `pods` or `deployments.apps`.
pub(super) fn stored_kind(api: &Api, name: &str) -> Result<Arc<Kind>, ApiError> {
    let (plural, group) = name.split_once('.').unwrap_or((name, ""));
    let kind = api
        .registry
        .load()
        .kinds
        .lookup_resource(group, plural)
        .filter(|kind| kind.prefix().is_some())
        .cloned();
    kind.ok_or_else(|| {
        ApiError::bad_request(format!(
            "this server stores no resource {name:?}: write it like pods or deployments.apps"
        ))
    })
}

pub(super) fn subject(target: &Target) -> Subject {
    Subject {
        group: target.kind.group.to_string(),
        resource: target.kind.plural.to_string(),
        kind: target.kind.kind.to_string(),
        namespace: target.namespace.clone(),
        name: target.name.clone(),
    }
}
