//! Certificate signing requests carry who asked, as the server knows it; and CertificateSubjectRestriction: none of them
//! makes a superuser.

use balsa_kinds::kinds::signing_request::set_condition_times;
use balsa_kinds::walk::{child, remove, set, text};
use balsa_machinery::signing_request::SigningRequest;
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{AdmissionContext, Operation};
use crate::request::GROUP_MASTERS;

const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client";

pub(super) fn admit(ctx: &AdmissionContext<'_>, request: &mut Value, old: Option<&Value>) {
    set_requester(ctx, request);
    if let Some(old) = old
        && ctx.subresource == "status"
        && ctx.is("certificates.k8s.io", "certificatesigningrequests")
    {
        set_condition_times(request, old, Timestamp::now());
    }
}

/// The approver trusts these fields, so they are set again after policies and webhooks have run.
pub(crate) fn set_requester(ctx: &AdmissionContext<'_>, request: &mut Value) {
    if !is_new(ctx) {
        return;
    }
    let spec = child(request, "spec");
    set(spec, "username", ctx.user.name.as_str());
    set(spec, "groups", ctx.user.groups.clone());
    for (field, value) in [("uid", json!(ctx.user.uid)), ("extra", json!(ctx.user.extra))] {
        if value == json!("") || value == json!({}) {
            remove(spec, field);
        } else {
            set(spec, field, value);
        }
    }
}

pub(super) fn restrict_subject(ctx: &AdmissionContext<'_>, request: &Value) -> Result<(), ApiError> {
    if !is_new(ctx) || text(request, "/spec/signerName") != CLIENT_SIGNER {
        return Ok(());
    }
    let parsed = SigningRequest::from_base64(text(request, "/spec/request"))
        .map_err(|why| ctx.forbidden(&format!("failed to parse CSR: {why}")))?;
    if parsed.organizations.iter().any(|group| group == GROUP_MASTERS) {
        let why = format!("use of {CLIENT_SIGNER} signer with {GROUP_MASTERS} group is not allowed");
        return Err(ctx.forbidden(&why));
    }
    Ok(())
}

fn is_new(ctx: &AdmissionContext<'_>) -> bool {
    ctx.operation == Operation::Create
        && ctx.subresource.is_empty()
        && ctx.is("certificates.k8s.io", "certificatesigningrequests")
}
