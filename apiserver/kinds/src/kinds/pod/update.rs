//! What may change in a pod once it exists: images, a shorter deadline, more tolerations, fewer gates.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use crate::check::Errors;
use crate::walk::{each_mut, entries, int, items, keep, remove, set, text};

const MUTABLE: &str = "pod updates may not change fields other than \
    `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,\
    `spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` \
    (allow it to be set to 1 if it was previously negative)";

const APP_ARMOR_PREFIX: &str = "container.apparmor.security.beta.kubernetes.io/";
const MIRROR: &str = "kubernetes.io/config.mirror";
const REQUIRED_TERMS: &str =
    "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";

pub(super) fn validate(new: &Value, old: &Value) -> Errors {
    let mut errors = protected_annotations(new, old);
    for (list, path) in [("containers", "spec.containers"), ("initContainers", "spec.initContainers")] {
        let count = |pod: &Value| items(pod, &format!("/spec/{list}")).len();
        if count(new) != count(old) {
            errors.push(FieldError::forbidden(path, "pod updates may not add or remove containers"));
            return errors;
        }
    }
    if deadline(new, old, &mut errors) {
        tolerations(new, old, &mut errors);
        gates(new, old, &mut errors);
        rest(new, old, &mut errors);
    }
    errors
}

/// Admission checks the AppArmor and mirror annotations only when a pod is created, so no later write may touch them.
pub(super) fn protected_annotations(new: &Value, old: &Value) -> Errors {
    let (now, before) = (&new["metadata"]["annotations"], &old["metadata"]["annotations"]);
    let changed = entries(before, "").filter(|(key, value)| now.get(key) != Some(*value));
    let added = entries(now, "").filter(|(key, _)| before.get(key).is_none());
    let touched = changed.map(|(key, _)| (key, "remove or update")).chain(added.map(|(key, _)| (key, "add")));
    let refusal = |(key, verb): (&String, &str)| {
        let what = match key.as_str() {
            MIRROR => "mirror pod annotation",
            key if key.starts_with(APP_ARMOR_PREFIX) => "AppArmor annotations",
            _ => return None,
        };
        Some(FieldError::forbidden(format!("metadata.annotations[{key}]"), format!("may not {verb} {what}")))
    };
    touched.filter_map(refusal).collect()
}

/// Returns false if the deadline is out of range or has grown. Upstream then looks no further.
fn deadline(new: &Value, old: &Value, errors: &mut Errors) -> bool {
    let path = "spec.activeDeadlineSeconds";
    match (int(new, "/spec/activeDeadlineSeconds"), int(old, "/spec/activeDeadlineSeconds")) {
        (None, Some(_)) => {
            errors.push(FieldError::invalid(
                path,
                Value::Null,
                "must not update from a positive integer to nil value",
            ));
            true
        }
        (Some(now), _) if !(0..=i32::MAX.into()).contains(&now) && new["spec"] != old["spec"] => {
            errors.push(FieldError::invalid(path, now, names::in_range(0, i32::MAX.into())));
            false
        }
        (Some(now), Some(before)) if now > before => {
            errors.push(FieldError::invalid(path, now, "must be less than or equal to previous value"));
            false
        }
        _ => true,
    }
}

fn tolerations(new: &Value, old: &Value, errors: &mut Errors) {
    let (now, before) = (items(new, "/spec/tolerations"), items(old, "/spec/tolerations"));
    let but_time = |toleration: &Value| {
        let mut toleration = toleration.clone();
        remove(&mut toleration, "tolerationSeconds");
        toleration.to_string()
    };
    let now: BTreeSet<String> = now.iter().map(but_time).collect();
    if before.iter().any(|kept| !now.contains(&but_time(kept))) {
        let detail = "existing toleration can not be modified except its tolerationSeconds";
        errors.push(FieldError::forbidden("spec.tolerations", detail));
    }
}

/// Gates can be taken away, never added.
fn gates(new: &Value, old: &Value, errors: &mut Errors) {
    let before: BTreeSet<&str> =
        items(old, "/spec/schedulingGates").iter().map(|gate| text(gate, "/name")).collect();
    let last_indexes: BTreeMap<&str, usize> =
        items(new, "/spec/schedulingGates").iter().map(|gate| text(gate, "/name")).zip(0..).collect();
    for (name, index) in last_indexes {
        if !before.contains(name) {
            let detail = format!("only deletion is allowed, but found new scheduling gate '{name}'");
            errors.push(FieldError::forbidden(format!("spec.schedulingGates[{index}].name"), detail));
        }
    }
}

/// Everything else must be equal once the mutable parts are set aside.
fn rest(new: &Value, old: &Value, errors: &mut Errors) {
    let mut masked = new.get("spec").cloned().unwrap_or_else(|| json!({}));
    let before = old.get("spec").cloned().unwrap_or_else(|| json!({}));
    for list in ["containers", "initContainers"] {
        let images: Vec<Value> = items(&before, &format!("/{list}"))
            .iter()
            .map(|c| c.get("image").cloned().unwrap_or_default())
            .collect();
        let mut images = images.into_iter();
        each_mut(&mut masked, &format!("{list}[]"), &mut |container| {
            set(container, "image", images.next().unwrap_or_default());
        });
    }
    for field in ["activeDeadlineSeconds", "tolerations", "schedulingGates"] {
        keep(&mut masked, &before, field);
    }
    grace(&mut masked, &before);
    gated_placement(&mut masked, &before, errors);
    if masked != before {
        let detail = format!("{MUTABLE}\n{}", changed(&masked, &before));
        errors.push(FieldError::forbidden("spec", detail));
    }
}

fn grace(masked: &mut Value, before: &Value) {
    let negative = int(before, "/terminationGracePeriodSeconds").is_some_and(|seconds| seconds < 0);
    if negative && int(masked, "/terminationGracePeriodSeconds") == Some(1) {
        keep(masked, before, "terminationGracePeriodSeconds");
    }
}

/// A pod that is still gated may narrow its nodes. It may not widen them, since admission may have chosen them.
fn gated_placement(masked: &mut Value, before: &Value, errors: &mut Errors) {
    if items(before, "/schedulingGates").is_empty() {
        return;
    }
    if entries(before, "/nodeSelector").any(|(key, value)| masked["nodeSelector"][key] != *value) {
        let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
        errors.push(FieldError::invalid("spec.nodeSelector", masked["nodeSelector"].clone(), detail));
    }
    keep(masked, before, "nodeSelector");
    required_terms(items(masked, REQUIRED_TERMS), items(before, REQUIRED_TERMS), errors);
    let is_same = |part: &str| masked["affinity"][part] == before["affinity"][part];
    if !is_same("nodeAffinity") && is_same("podAffinity") && is_same("podAntiAffinity") {
        keep(masked, before, "affinity");
    }
}

/// Terms are alternatives, so none may be added. Requirements may be appended to each.
fn required_terms(now: &[Value], before: &[Value], errors: &mut Errors) {
    let path = format!("spec{}", REQUIRED_TERMS.replace('/', "."));
    if !before.is_empty() && now.len() != before.len() {
        let detail = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
        return errors.push(FieldError::invalid(path, now.to_vec(), detail));
    }
    for (index, (now, before)) in now.iter().zip(before).enumerate() {
        let lists = ["/matchExpressions", "/matchFields"].map(|list| (items(now, list), items(before, list)));
        // An empty term matches no node, so any addition widens it.
        let is_empty = lists.iter().all(|(_, before)| before.is_empty());
        if !lists.iter().all(|(now, before)| if is_empty { now.is_empty() } else { now.starts_with(before) })
        {
            let detail = "only additions are allowed (no mutations or deletions)";
            errors.push(FieldError::invalid(format!("{path}[{index}]"), now.clone(), detail));
        }
    }
}

/// The names of the fields of spec that differ, one per line.
fn changed(now: &Value, before: &Value) -> String {
    let keys =
        |value: &Value| -> BTreeSet<String> { entries(value, "").map(|(key, _)| key.clone()).collect() };
    let mut all = keys(now);
    all.extend(keys(before));
    let differing = all.iter().filter(|key| now.get(key) != before.get(key));
    differing.map(|key| format!("  spec.{key}")).collect::<Vec<_>>().join("\n")
}

/// `(new, old)` through the status subresource.
pub(super) fn validate_status(new: &Value, old: &Value) -> Errors {
    let mut errors = protected_annotations(new, old);
    if text(new, "/spec/nodeName") != text(old, "/spec/nodeName") {
        let detail = "may not be changed directly";
        errors.push(FieldError::forbidden("status.nodeName", detail));
    }
    let (now, before) = (text(new, "/status/qosClass"), text(old, "/status/qosClass"));
    if !before.is_empty() && now != before {
        errors.push(FieldError::invalid("status.qosClass", now, "field is immutable"));
    }
    errors
}
