//! PodSecurity: what the labels `pod-security.kubernetes.io/…` of a namespace let its pods do.
//!
//! In: a pod, something with a pod template, or a namespace, valid and complete. Out: a refusal of a pod that violates
//! `enforce`, warnings to the client about `warn`, and an audit annotation about `audit`. A template is never refused,
//! since its pods will be. Checks are pure, and data: [`checks`]. Source: Kubernetes 1.36, pod-security-admission.

mod baseline;
mod checks;
mod config;
mod existing_pods;
mod pod;
mod policy;
mod restricted;

use balsa_kinds::walk::{items, text};
use balsa_schema::error::{ApiError, GroupKind};
use serde_json::Value;

use self::pod::Pod;
use self::policy::{Level, LevelVersion, Policy};
use super::{AdmissionContext, Operation};
use crate::audit::Level as AuditLevel;

pub use self::config::PodSecurityConfig;

/// Resources with pod templates, and where these are.
const TEMPLATES: &[(&str, &str, &str)] = &[
    ("", "podtemplates", "/template"),
    ("", "replicationcontrollers", "/spec/template"),
    ("apps", "daemonsets", "/spec/template"),
    ("apps", "deployments", "/spec/template"),
    ("apps", "replicasets", "/spec/template"),
    ("apps", "statefulsets", "/spec/template"),
    ("batch", "cronjobs", "/spec/jobTemplate/spec/template"),
    ("batch", "jobs", "/spec/template"),
];

/// Under a pod, these do not change what it may do.
const HARMLESS: &[&str] = &["attach", "binding", "eviction", "exec", "log", "portforward", "proxy", "status"];

pub(super) async fn validate(
    ctx: &AdmissionContext<'_>,
    object: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if !matches!(ctx.operation, Operation::Create | Operation::Update) {
        return Ok(());
    }
    if ctx.is("", "pods") {
        let changes = !HARMLESS.contains(&ctx.subresource) && old.is_none_or(|old| is_other(object, old));
        return if changes { check_pod(ctx, object) } else { Ok(()) };
    }
    if !ctx.subresource.is_empty() {
        return Ok(());
    }
    if ctx.is("", "namespaces") {
        return check_namespace(ctx, object, old).await;
    }
    let template = TEMPLATES.iter().find(|(group, plural, _)| ctx.is(group, plural));
    if let Some(template) = template.and_then(|(_, _, place)| object.pointer(place))
        && let Some(policy) = policy_of(ctx)?
    {
        let pod = Pod::of(template);
        if !is_exempt(ctx, &pod) {
            audit(ctx, &policy, &pod);
            warn(ctx, &policy, &pod);
        }
    }
    Ok(())
}

/// None: there is no such namespace.
fn policy_of(ctx: &AdmissionContext<'_>) -> Result<Option<Policy>, ApiError> {
    let Some(namespace) = ctx.get("", "namespaces", "", ctx.namespace)? else { return Ok(None) };
    let label = |key: &str| namespace.labels().get(key).map(String::as_str);
    Ok(Some(Policy::of(label, &ctx.config.pod_security.defaults).0))
}

fn is_exempt(ctx: &AdmissionContext<'_>, pod: &Pod<'_>) -> bool {
    let config = &ctx.config.pod_security;
    let why = if config.exempts_namespace(ctx.namespace) {
        "namespace"
    } else if config.exempts_user(&ctx.user.name) {
        "user"
    } else if config.exempts_runtime_class(text(pod.spec, "/runtimeClassName")) {
        "runtimeClass"
    } else {
        return false;
    };
    note(ctx, "exempt", &why);
    true
}

/// For the request's audit events, if it has any.
fn note(ctx: &AdmissionContext<'_>, key: &str, value: &dyn std::fmt::Display) {
    if ctx.audit.records(AuditLevel::Metadata) {
        ctx.audit.annotate(format!("{}{key}", policy::PREFIX), value.to_string());
    }
}

fn check_pod(ctx: &AdmissionContext<'_>, object: &Value) -> Result<(), ApiError> {
    let pod = Pod::of(object);
    if is_exempt(ctx, &pod) {
        return Ok(());
    }
    let Some(policy) = policy_of(ctx)? else {
        return Err(ApiError::internal(format!("failed to lookup namespace {:?}", ctx.namespace)));
    };
    note(ctx, "enforce-policy", &policy.enforce);
    if policy.is_privileged() {
        return Ok(());
    }
    audit(ctx, &policy, &pod);
    if let Some(violations) = found(policy.enforce, &pod) {
        return Err(ctx.forbidden(&format!("violates PodSecurity {violations}")));
    }
    warn(ctx, &policy, &pod);
    Ok(())
}

/// `"baseline:latest": privileged (…)`
fn found(wanted: LevelVersion, pod: &Pod<'_>) -> Option<String> {
    let violations = checks::violations(wanted, pod);
    (!violations.is_empty()).then(|| format!("\"{wanted}\": {violations}"))
}

fn warn(ctx: &AdmissionContext<'_>, policy: &Policy, pod: &Pod<'_>) {
    if let Some(violations) = found(policy.warn, pod) {
        ctx.warnings.add(&format!("would violate PodSecurity {violations}"));
    }
}

fn audit(ctx: &AdmissionContext<'_>, policy: &Policy, pod: &Pod<'_>) {
    if let Some(violations) = found(policy.audit, pod) {
        let key = format!("{}audit-violations", policy::PREFIX);
        ctx.annotate(&key, &format!("would violate PodSecurity {violations}"));
    }
}

/// Of what may change in a pod, only new containers and other images matter.
fn is_other(new: &Value, old: &Value) -> bool {
    let images = |pod: &Value, list: &str| -> Vec<(String, String)> {
        let named = items(pod, list).iter();
        named.map(|one| (text(one, "/name").to_owned(), text(one, "/image").to_owned())).collect()
    };
    ["/spec/initContainers", "/spec/containers", "/spec/ephemeralContainers"]
        .iter()
        .any(|list| images(new, list) != images(old, list))
}

async fn check_namespace(
    ctx: &AdmissionContext<'_>,
    namespace: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let config = &ctx.config.pod_security;
    let read = |namespace: &Value| {
        let labels = namespace.pointer("/metadata/labels").cloned().unwrap_or_default();
        Policy::of(|key| labels.get(key).and_then(Value::as_str), &config.defaults)
    };
    let (new_policy, errors) = read(namespace);
    let before = old.map(read);
    if !errors.is_empty() && before.as_ref().is_none_or(|(_, known)| *known != errors) {
        return Err(ApiError::invalid(&GroupKind::new("", "Namespace"), ctx.name, errors));
    }
    let new = new_policy.enforce;
    let is_stricter = before.is_none_or(|(old, _)| {
        let old = old.enforce;
        new.level != Level::Privileged && (new.level > old.level || new.version != old.version)
    });
    if !is_stricter {
        return Ok(());
    }
    if config.exempts_namespace(ctx.name) {
        warn_of_exemption(ctx, &new_policy, namespace);
    } else if old.is_some() {
        existing_pods::warn(ctx, new).await;
    }
    Ok(())
}

/// Labels that have no effect.
fn warn_of_exemption(ctx: &AdmissionContext<'_>, policy: &Policy, namespace: &Value) {
    if policy.is_privileged() || *policy == ctx.config.pod_security.defaults {
        return;
    }
    let labels = namespace.pointer("/metadata/labels").unwrap_or(&Value::Null);
    let said = policy.modes().into_iter().filter(|(mode, wanted)| {
        let label = format!("{}{mode}", policy::PREFIX);
        let is_set = labels.get(&label).is_some() || labels.get(format!("{label}-version")).is_some();
        is_set && wanted.level != Level::Privileged
    });
    let said: Vec<String> = said.map(|(mode, wanted)| format!("{mode}={wanted}")).collect();
    ctx.warnings.add(&format!(
        "namespace {:?} is exempt from Pod Security, and the policy ({}) will be ignored",
        ctx.name,
        said.join(", ")
    ));
}

#[cfg(test)]
mod checks_test;
#[cfg(test)]
mod pod_security_test;
