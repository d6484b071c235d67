//! `--allow-privileged=false`: pods and pod templates may not ask for the privileges of the host.
//!
//! Stock counts this as validation, so the refusal is a 422. A container that is stored with privileges keeps them, so that
//! its object can still be updated and finalized.

use std::collections::HashSet;

use balsa_kinds::walk::{each, flag, text};
use balsa_schema::error::{ApiError, FieldError};
use serde_json::Value;

use super::AdmissionContext;

const HOST_PROCESS: &str = "/securityContext/windowsOptions/hostProcess";

pub(super) fn validate(ctx: &AdmissionContext<'_>, new: &Value, old: Option<&Value>) -> Result<(), ApiError> {
    let Some(at) = ctx.kind.pod_spec_path() else { return Ok(()) };
    let stored = old.map(|old| privileges(old, at)).unwrap_or_default();
    let stored: HashSet<_> = stored.into_iter().map(|(name, error)| (name, error.field)).collect();
    let added = privileges(new, at)
        .into_iter()
        .filter(|(name, error)| !stored.contains(&(*name, error.field.clone())));
    let mut errors: Vec<FieldError> = added.map(|(_, error)| error).collect();
    errors.dedup();
    if errors.is_empty() { Ok(()) } else { Err(ctx.invalid(errors)) }
}

/// Returns the name of each privileged container in the pod spec at `at`, with the error that refuses it.
fn privileges<'v>(object: &'v Value, at: &str) -> Vec<(&'v str, FieldError)> {
    let mut found = Vec::new();
    each(object, at, &mut |_, spec| {
        for list in ["containers[]", "initContainers[]", "ephemeralContainers[]"] {
            each(spec, list, &mut |path, container| {
                let name = text(container, "/name");
                if flag(container, "/securityContext/privileged") {
                    let path = format!("{at}.{path}.securityContext.privileged");
                    found.push((name, FieldError::forbidden(path, "disallowed by cluster policy")));
                }
                if flag(container, HOST_PROCESS) || flag(spec, HOST_PROCESS) {
                    let detail = "hostProcess containers are disallowed by cluster policy";
                    found.push((name, FieldError::forbidden(at, detail)));
                }
            });
        }
    });
    found
}
