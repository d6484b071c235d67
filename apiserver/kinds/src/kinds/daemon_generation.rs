//! The annotation that counts the changes of a DaemonSet's template. Tools and older controllers read it; only the server writes it.

use serde_json::Value;

use crate::walk::{child, each_mut, keep, set, set_absent};

const KEY: &str = "deprecated.daemonset.template.generation";

/// As upstream, a client that leaves the annotation out counts as having sent zero, and so becomes its field manager.
pub(super) fn default(daemon_set: &mut Value) {
    set_absent(annotations(daemon_set), KEY, "0");
}

pub(super) fn prepare_create(daemon_set: &mut Value) {
    let generation = read(daemon_set);
    set(annotations(daemon_set), KEY, generation.to_string());
}

pub(super) fn prepare_update(new: &mut Value, old: &Value) {
    let is_changed = new["spec"]["template"] != old["spec"]["template"];
    set(annotations(new), KEY, read(old).saturating_add(is_changed.into()).to_string());
}

pub(super) fn prepare_status(new: &mut Value, old: &Value) {
    each_mut(new, "metadata.annotations", &mut |all| keep(all, &old["metadata"]["annotations"], KEY));
}

/// Earlier releases stored DaemonSets without the annotation.
fn read(daemon_set: &Value) -> i64 {
    daemon_set["metadata"]["annotations"][KEY].as_str().and_then(|text| text.parse().ok()).unwrap_or(1).max(1)
}

fn annotations(daemon_set: &mut Value) -> &mut Value {
    child(child(daemon_set, "metadata"), "annotations")
}
