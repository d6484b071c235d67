//! Restricted: what is good practice for pods must be asked for in them.

use balsa_kinds::walk::{flag, items, text};
use serde_json::Value;

use super::baseline::{adding, is_confined, must_not_add, seccomp as explicitly_unconfined};
use super::checks::Violation;
use super::pod::{Found, Pod, containers, forbid, plural, quoted};

pub(super) fn privilege_escalation(pod: &Pod<'_>) -> Option<Violation> {
    let field = "/securityContext/allowPrivilegeEscalation";
    let names = pod.containers_where(|container| container.pointer(field) != Some(&Value::Bool(false)));
    if names.is_empty() {
        return None;
    }
    let detail = format!("{} must set securityContext.allowPrivilegeEscalation=false", containers(&names));
    forbid("allowPrivilegeEscalation != false", detail)
}

/// The field does not exist on Windows.
pub(super) fn privilege_escalation_on_linux(pod: &Pod<'_>) -> Option<Violation> {
    if pod.is_windows() { None } else { privilege_escalation(pod) }
}

pub(super) fn capabilities(pod: &Pod<'_>) -> Option<Violation> {
    let drops_all = |container: &Value| {
        items(container, "/securityContext/capabilities/drop").iter().any(|name| name == "ALL")
    };
    let keeping = pod.containers_where(|container| !drops_all(container));
    let mut details = Vec::new();
    if !keeping.is_empty() {
        let who = containers(&keeping);
        details.push(format!("{who} must set securityContext.capabilities.drop=[\"ALL\"]"));
    }
    if let Some((names, added)) = adding(pod, &["NET_BIND_SERVICE"]) {
        details.push(must_not_add(&names, &added));
    }
    if details.is_empty() { None } else { forbid("unrestricted capabilities", details.join("; ")) }
}

pub(super) fn capabilities_on_linux(pod: &Pod<'_>) -> Option<Violation> {
    if pod.is_windows() { None } else { capabilities(pod) }
}

const VOLUMES: &[&str] = &[
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

pub(super) fn volumes(pod: &Pod<'_>) -> Option<Violation> {
    let mut kinds = Found::new();
    let mut names = Vec::new();
    for volume in pod.volumes() {
        let sources = || volume.as_object().into_iter().flatten().map(|(key, _)| key.as_str());
        if sources().any(|source| VOLUMES.contains(&source)) {
            continue;
        }
        names.push(text(volume, "/name"));
        kinds.insert(sources().find(|source| *source != "name").unwrap_or("unknown"));
    }
    if names.is_empty() {
        return None;
    }
    let uses = if names.len() == 1 { "uses" } else { "use" };
    let which = format!("{} {}", plural("volume", names.len()), quoted(&names));
    let what = format!("{} {}", plural("restricted volume type", kinds.len()), quoted(&kinds));
    forbid("restricted volume types", format!("{which} {uses} {what}"))
}

pub(super) fn run_as_non_root(pod: &Pod<'_>) -> Option<Violation> {
    const REASON: &str = "runAsNonRoot != true";
    if let Some(setters) = pod.setters("runAsNonRoot", |value| *value == Value::Bool(false)) {
        return forbid(REASON, format!("{setters} must not set securityContext.runAsNonRoot=false"));
    }
    let field = "/securityContext/runAsNonRoot";
    if flag(pod.spec, field) {
        return None;
    }
    let names = pod.containers_where(|container| !flag(container, field));
    if names.is_empty() {
        return None;
    }
    forbid(REASON, format!("pod or {} must set securityContext.runAsNonRoot=true", containers(&names)))
}

pub(super) fn run_as_non_root_outside_user_namespace(pod: &Pod<'_>) -> Option<Violation> {
    if pod.has_user_namespace() { None } else { run_as_non_root(pod) }
}

pub(super) fn run_as_user(pod: &Pod<'_>) -> Option<Violation> {
    let setters = pod.setters("runAsUser", |user| user.as_i64() == Some(0))?;
    forbid("runAsUser=0", format!("{setters} must not set runAsUser=0"))
}

pub(super) fn run_as_user_outside_user_namespace(pod: &Pod<'_>) -> Option<Violation> {
    if pod.has_user_namespace() { None } else { run_as_user(pod) }
}

pub(super) fn seccomp(pod: &Pod<'_>) -> Option<Violation> {
    if let Some(violation) = explicitly_unconfined(pod) {
        return Some(violation);
    }
    let field = "/securityContext/seccompProfile";
    if pod.spec.pointer(field).is_some_and(is_confined) {
        return None;
    }
    let names = pod.containers_where(|container| container.pointer(field).is_none());
    if names.is_empty() {
        return None;
    }
    let who = containers(&names);
    let detail = format!(
        "pod or {who} must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\""
    );
    forbid("seccompProfile", detail)
}

pub(super) fn seccomp_on_linux(pod: &Pod<'_>) -> Option<Violation> {
    if pod.is_windows() { None } else { seccomp(pod) }
}
