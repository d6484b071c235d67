//! Groups of the Kubernetes project need an approval, which an annotation names.

use balsa_cel::is_request_uri;
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::Errors;
use crate::walk::text;

const ANNOTATION: &str = "api-approved.kubernetes.io";
const PROPOSAL: &str = "https://github.com/kubernetes/enhancements/pull/1111";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Approval {
    Missing,
    Invalid,
    /// Says why there is none.
    Bypassed,
    Given,
}

/// None for groups that need no approval.
pub(super) fn of(definition: &Value) -> Option<(Approval, String)> {
    let group = text(definition, "/spec/group");
    let is_protected = ["k8s.io", "kubernetes.io"]
        .iter()
        .any(|owner| group.strip_suffix(owner).is_some_and(|head| head.is_empty() || head.ends_with('.')));
    is_protected.then(|| state(definition))
}

fn state(definition: &Value) -> (Approval, String) {
    let said = definition["metadata"]["annotations"][ANNOTATION].as_str().unwrap_or_default();
    let needed = format!("protected groups must have approval annotation \"{ANNOTATION}\"");
    let has_host =
        said.split_once("://").is_some_and(|(scheme, rest)| !scheme.is_empty() && !rest.starts_with('/'));
    if said.is_empty() {
        (Approval::Missing, format!("{needed}, see {PROPOSAL}"))
    } else if said.starts_with("unapproved") {
        (Approval::Bypassed, format!("not approved: {said:?}"))
    } else if has_host && is_request_uri(said) {
        (Approval::Given, format!("approved in {said}"))
    } else {
        let choice = "with either a URL or a reason starting with \"unapproved\"";
        (Approval::Invalid, format!("{needed} {choice}, see {PROPOSAL}"))
    }
}

/// An approval that is as good or bad as it was is left alone.
pub(super) fn validate(definition: &Value, old: Option<&Value>, errors: &mut Errors) {
    let Some((approval, reason)) = of(definition) else { return };
    if old.is_some_and(|old| state(old).0 == approval) {
        return;
    }
    let path = format!("metadata.annotations[{ANNOTATION}]");
    match approval {
        Approval::Given | Approval::Bypassed => {}
        Approval::Missing => errors.push(FieldError::required(path, reason)),
        Approval::Invalid => {
            let said = definition["metadata"]["annotations"][ANNOTATION].clone();
            errors.push(FieldError::invalid(path, said, reason));
        }
    }
}
