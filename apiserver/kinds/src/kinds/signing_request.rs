//! Certificate signing requests: what was asked for never changes; approvers write the verdict, signers the rest.
//!
//! `/approval` is the only way to `Approved` and `Denied`; `/status` is the signer's, for the certificate and
//! `Failed`. A condition that stands is never taken back. Source: k8s.io/kubernetes `pkg/apis/certificates/validation`.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::signing_request::SigningRequest;
use balsa_schema::error::FieldError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::certificate::{check_issued, signer_name};
use super::cursor::{Cursor, judge};
use super::fields::mirror;
use super::{Hooks, Part};
use crate::check::{Errors, ratchet};
use crate::meta::format_time;
use crate::walk::{each_mut, items, keep, set, set_absent, text};

/// Conditions that approvers write.
const VERDICTS: &[&str] = &["Approved", "Denied"];
/// Conditions that can only be true, and never go away.
const LASTING: &[&str] = &["Approved", "Denied", "Failed"];
const SHORTEST_SECONDS: i64 = 600;
const LEGACY_SIGNER: &str = "kubernetes.io/legacy-unknown";
const USAGES: &[&str] = &[
    "any",
    "cert sign",
    "client auth",
    "code signing",
    "content commitment",
    "crl sign",
    "data encipherment",
    "decipher only",
    "digital signature",
    "email protection",
    "encipher only",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "key agreement",
    "key encipherment",
    "microsoft sgc",
    "netscape sgc",
    "ocsp signing",
    "s/mime",
    "server auth",
    "signing",
    "timestamping",
];

pub(super) const HOOKS: Hooks = Hooks {
    // A kubelet names its first request with a base64 hash.
    name: balsa_machinery::names::path_segment,
    prepare_update: |new, old| keep(new, old, "spec"),
    prepare_status: keep_verdicts,
    validate: |request| judge(request, |request| spec(request.at("spec"))),
    validate_status: |new, old| {
        let mut errors = conditions(new, old);
        errors.extend(verdicts_through_status(new, old));
        errors.extend(certificate(new, old));
        errors
    },
    fields: |request| vec![mirror(request, "spec.signerName", "/spec/signerName")],
    ..Hooks::NONE
};

pub(super) const APPROVAL: Part = Part { prepare: prepare_approval, validate: conditions };

fn spec(spec: Cursor) {
    let request = spec.at("request");
    if let Err(why) = SigningRequest::from_base64(request.text()) {
        request.invalid(why.to_string());
    }
    let usages = spec.at("usages");
    if usages.is_empty() {
        usages.missing("");
    }
    let mut seen = BTreeSet::new();
    for usage in usages.items() {
        usage.one_of(USAGES);
        if !seen.insert(usage.text()) {
            usage.duplicate(usage.text());
        }
    }
    let (signer, seconds) = (spec.at("signerName"), spec.at("expirationSeconds"));
    if signer.text() == LEGACY_SIGNER {
        signer.invalid("the legacy signerName is not allowed via this API version");
    } else {
        signer_name(signer);
    }
    if seconds.is_set() && seconds.int() < SHORTEST_SECONDS {
        seconds.invalid("may not specify a duration less than 600 seconds (10 minutes)");
    }
}

/// A signer cannot reword the verdict of the approver.
fn keep_verdicts(new: &mut Value, old: &Value) {
    for verdict in VERDICTS {
        if of_type(new, verdict).count() != of_type(old, verdict).count() {
            continue;
        }
        let list = new.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
        let now = list.into_iter().flatten().filter(|condition| condition["type"] == *verdict);
        now.zip(of_type(old, verdict)).for_each(|(now, before)| now.clone_from(before));
    }
}

fn of_type<'v>(request: &'v Value, kind: &'v str) -> impl Iterator<Item = &'v Value> {
    items(request, "/status/conditions").iter().filter(move |condition| condition["type"] == kind)
}

/// A certificate is set once, and must parse.
fn certificate(new: &Value, old: &Value) -> Errors {
    const PATH: &str = "status.certificate";
    let (now, before) = (text(new, "/status/certificate"), text(old, "/status/certificate"));
    let mut errors = Vec::new();
    if now != before && !now.is_empty() {
        let pem = STANDARD.decode(now.replace(['\r', '\n'], "")).unwrap_or_default();
        errors
            .extend(check_issued(&pem).err().map(|why| FieldError::invalid(PATH, "<certificate data>", why)));
    }
    if now != before && !before.is_empty() {
        errors.push(FieldError::forbidden(PATH, "updates may not modify existing certificate content"));
    }
    errors
}

/// The old object with the new conditions; times that the approver left out are `now`.
fn prepare_approval(new: &mut Value, old: &Value, now: Timestamp) {
    let mut status = old.get("status").cloned().unwrap_or_else(|| json!({}));
    keep(&mut status, new.get("status").unwrap_or(&Value::Null), "conditions");
    keep(new, old, "spec");
    set(new, "status", status);
    set_condition_times(new, old, now);
}

/// Fills in the times that a writer left out. A condition that keeps its status keeps its transition time.
pub fn set_condition_times(new: &mut Value, old: &Value, now: Timestamp) {
    let state = |condition: &Value| ["/type", "/status"].map(|member| text(condition, member).to_owned());
    let before =
        items(old, "/status/conditions").iter().filter(|known| known["lastTransitionTime"].is_string());
    let before: BTreeMap<_, _> =
        before.map(|known| (state(known), text(known, "/lastTransitionTime"))).collect();
    let now = format_time(now);
    each_mut(new, "status.conditions[]", &mut |condition| {
        let since = before.get(&state(condition)).copied().unwrap_or(now.as_str());
        set_absent(condition, "lastUpdateTime", now.as_str());
        set_absent(condition, "lastTransitionTime", since);
    });
}

/// Mistakes that the stored conditions have too are tolerated.
fn conditions(new: &Value, old: &Value) -> Errors {
    let mut errors = condition_errors(new);
    ratchet(&mut errors, &condition_errors(old));
    errors.extend(taken_back(new, old));
    errors
}

fn condition_errors(request: &Value) -> Errors {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, condition) in items(request, "/status/conditions").iter().enumerate() {
        let path = format!("status.conditions[{index}]");
        let (kind, status) = (text(condition, "/type"), text(condition, "/status"));
        if kind.is_empty() {
            errors.push(FieldError::required(format!("{path}.type"), ""));
        }
        if seen.contains(kind) {
            errors.push(FieldError::duplicate(format!("{path}.type"), kind));
        }
        let allowed: &[&str] =
            if LASTING.contains(&kind) { &["True"] } else { &["False", "True", "Unknown"] };
        if status.is_empty() {
            errors.push(FieldError::required(format!("{path}.status"), ""));
        } else if !allowed.contains(&status) {
            errors.push(FieldError::not_supported(format!("{path}.status"), status, allowed));
        }
        let other_verdict = VERDICTS.iter().any(|verdict| *verdict != kind && seen.contains(verdict));
        seen.insert(kind);
        if VERDICTS.contains(&kind) && other_verdict {
            let detail = "Approved and Denied conditions are mutually exclusive";
            errors.push(FieldError::invalid("status.conditions", kind, detail));
        }
    }
    errors
}

fn taken_back(new: &Value, old: &Value) -> Errors {
    let gone = LASTING.iter().filter(|kind| of_type(new, kind).count() < of_type(old, kind).count());
    gone.map(|kind| {
        let detail = format!("updates may not remove a condition of type \"{kind}\"");
        FieldError::forbidden("status.conditions", detail)
    })
    .collect()
}

fn verdicts_through_status(new: &Value, old: &Value) -> Errors {
    let added = VERDICTS.iter().filter(|kind| of_type(new, kind).count() > of_type(old, kind).count());
    added
        .map(|kind| {
            let detail = format!("updates may not add a condition of type \"{kind}\"");
            FieldError::forbidden("status.conditions", detail)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(conditions: Value) -> Value {
        json!({"spec": {"signerName": "example.com/a"}, "status": {"certificate": "abc", "conditions": conditions}})
    }

    fn texts(errors: Errors) -> Vec<String> {
        errors.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_approval_changes_conditions_alone() {
        let old = request(json!([]));
        let mut new = json!({
            "spec": {"signerName": "example.com/b"},
            "status": {"certificate": "forged", "conditions": [{"type": "Approved", "status": "True"}]},
        });
        prepare_approval(&mut new, &old, Timestamp::UNIX_EPOCH);
        assert_eq!(new["spec"], old["spec"]);
        assert_eq!(new["status"]["certificate"], "abc");
        assert_eq!(new["status"]["conditions"][0]["lastTransitionTime"], "1970-01-01T00:00:00Z");
        assert_eq!(texts(conditions(&new, &old)), Vec::<String>::new());
    }

    #[test]
    fn verdicts_stand_exclude_each_other_and_are_the_approvers() {
        let approved = request(json!([{"type": "Approved", "status": "True"}]));
        let none = request(json!([]));
        let both =
            request(json!([{"type": "Approved", "status": "True"}, {"type": "Denied", "status": "False"}]));
        assert_eq!(
            texts(conditions(&both, &approved)),
            [
                "status.conditions[1].status: Unsupported value: \"False\": supported values: \"True\"",
                "status.conditions: Invalid value: \"Denied\": Approved and Denied conditions are mutually exclusive"
            ]
        );
        assert_eq!(
            texts(conditions(&none, &approved)),
            ["status.conditions: Forbidden: updates may not remove a condition of type \"Approved\""]
        );
        assert_eq!(
            texts(verdicts_through_status(&approved, &none)),
            ["status.conditions: Forbidden: updates may not add a condition of type \"Approved\""]
        );
    }
}
