//! Approving, signing and publishing trust anchors take a right on the signer besides the one on the object.
//!
//! The right is verb `approve`, `sign` or `attest` on `signers.certificates.k8s.io`, by the signer's name or by `domain/*`.
//! Source: admission plugins CertificateApproval, CertificateSigning and ClusterTrustBundleAttest (behaviour and texts).

use balsa_kinds::walk::{items, text};
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use serde_json::Value;

use super::Authorizer;
use crate::request::{RequestInfo, User};

const GROUP: &str = "certificates.k8s.io";

/// For changes of signing requests through `/approval` and `/status`; every other request passes.
pub async fn check_signer(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    new: &Value,
    old: &Value,
) -> Result<(), ApiError> {
    if request.api_group != GROUP || request.resource != "certificatesigningrequests" {
        return Ok(());
    }
    let verb = match request.subresource.as_str() {
        "approval" => "approve",
        "status" if is_signed_now(new, old) => "sign",
        _ => return Ok(()),
    };
    let signer = old["spec"]["signerName"].as_str().unwrap_or_default();
    if has_right(authorizer, user, verb, signer).await {
        return Ok(());
    }
    let why = format!("user not permitted to {verb} requests with signerName \"{signer}\"");
    Err(ApiError::forbidden(&GroupResource::new(GROUP, &request.resource), &request.name, &why))
}

/// Checks a write of a ClusterTrustBundle. The garbage collector and the migrator need no right: they change no content.
pub async fn check_attester(
    authorizer: &Authorizer,
    user: &User,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let content = ["/spec", "/metadata/labels", "/metadata/annotations"];
    let is_same = old.is_some_and(|old| content.iter().all(|part| new.pointer(part) == old.pointer(part)));
    let signer = text(new, "/spec/signerName");
    if is_same || signer.is_empty() || has_right(authorizer, user, "attest", signer).await {
        return Ok(());
    }
    let why = format!("user not permitted to attest for signerName {signer:?}");
    Err(ApiError::forbidden(
        &GroupResource::new(GROUP, "clustertrustbundles"),
        text(new, "/metadata/name"),
        &why,
    ))
}

/// Checks a change of a PodCertificateRequest. Stock counts this as validation, so no flag disables it.
pub async fn check_pod_signer(
    authorizer: &Authorizer,
    user: &User,
    new: &Value,
    old: &Value,
) -> Result<(), ApiError> {
    let signer = text(old, "/spec/signerName");
    if new["status"] == old["status"] || has_right(authorizer, user, "sign", signer).await {
        return Ok(());
    }
    let why = format!("User {:?} is not permitted to \"sign\" for signer {signer:?}", user.name);
    let errors = vec![FieldError::forbidden("spec.signerName", why)];
    Err(ApiError::invalid(
        &GroupKind::new(GROUP, "PodCertificateRequest"),
        text(old, "/metadata/name"),
        errors,
    ))
}

async fn has_right(authorizer: &Authorizer, user: &User, verb: &str, signer: &str) -> bool {
    let domain = signer.split('/').next().unwrap_or_default();
    let may = async |name: String| {
        let asked = RequestInfo {
            is_resource_request: true,
            verb: verb.to_owned(),
            api_group: GROUP.to_owned(),
            api_version: "*".to_owned(),
            resource: "signers".to_owned(),
            name,
            ..RequestInfo::default()
        };
        authorizer.authorize(user, &asked).await.allowed
    };
    may(signer.to_owned()).await || may(format!("{domain}/*")).await
}

fn is_signed_now(new: &Value, old: &Value) -> bool {
    text(new, "/status/certificate") != text(old, "/status/certificate")
        || items(new, "/status/conditions") != items(old, "/status/conditions")
}
