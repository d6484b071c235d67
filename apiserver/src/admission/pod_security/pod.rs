//! A pod or a template as the checks read it, and the words in which they name what they found.

use std::collections::BTreeSet;

use balsa_kinds::walk::{items, text};
use serde_json::Value;

use super::checks::Violation;

const NOTHING: &Value = &Value::Null;

pub(super) struct Pod<'v> {
    pub metadata: &'v Value,
    pub spec: &'v Value,
}

impl<'v> Pod<'v> {
    /// `object` has `metadata` and `spec`.
    pub fn of(object: &'v Value) -> Pod<'v> {
        let member = |name: &str| object.get(name).unwrap_or(NOTHING);
        Pod { metadata: member("metadata"), spec: member("spec") }
    }

    /// Of every sort, in the order of the refusals.
    pub fn containers(&self) -> impl Iterator<Item = &'v Value> {
        let lists = ["/initContainers", "/containers", "/ephemeralContainers"];
        let spec = self.spec;
        lists.into_iter().flat_map(move |list| items(spec, list))
    }

    pub fn volumes(&self) -> &'v [Value] {
        items(self.spec, "/volumes")
    }

    pub fn is_windows(&self) -> bool {
        text(self.spec, "/os/name") == "windows"
    }

    /// Root in it is nobody on the node.
    pub fn has_user_namespace(&self) -> bool {
        self.spec.get("hostUsers") == Some(&Value::Bool(false))
    }

    /// Names of the containers for which `is_bad` holds.
    pub fn containers_where(&self, mut is_bad: impl FnMut(&'v Value) -> bool) -> Vec<&'v str> {
        self.containers()
            .filter(|container| is_bad(container))
            .map(|container| text(container, "/name"))
            .collect()
    }

    /// Names the pod and the containers whose `securityContext` has a bad value in `field`: `pod and containers "a", "b"`.
    pub fn setters(&self, field: &str, mut is_bad: impl FnMut(&'v Value) -> bool) -> Option<String> {
        let field = format!("/securityContext/{field}");
        let mut sets_it = |holder: &'v Value| holder.pointer(&field).is_some_and(&mut is_bad);
        let mut setters = Vec::new();
        if sets_it(self.spec) {
            setters.push("pod".to_owned());
        }
        let names = self.containers_where(sets_it);
        if !names.is_empty() {
            setters.push(containers(&names));
        }
        (!setters.is_empty()).then(|| setters.join(" and "))
    }
}

/// Things that were found, each once and in order.
pub(super) type Found<'v> = BTreeSet<&'v str>;

pub(super) fn forbid(reason: impl Into<String>, detail: String) -> Option<Violation> {
    Some(Violation { reason: reason.into(), detail })
}

/// `container "a"`, `containers "a", "b"`
pub(super) fn containers(names: &[&str]) -> String {
    format!("{} {}", plural("container", names.len()), quoted(names))
}

/// The word with an `s` unless there is one.
pub(super) fn plural(word: &str, count: usize) -> String {
    if count == 1 { word.to_owned() } else { format!("{word}s") }
}

/// `"a", "b"`
pub(super) fn quoted<'s, T: AsRef<str> + 's>(names: impl IntoIterator<Item = &'s T>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| format!("\"{}\"", name.as_ref())).collect();
    names.join(", ")
}
