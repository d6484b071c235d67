//! The rules of PodCertificateRequests that need more than the object: the pod that it names, and the clock.

use balsa_kinds::walk::text;
use balsa_schema::error::{ApiError, FieldError};
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::node_restriction::MIRROR;
use super::{AdmissionContext, Operation};

/// How far the clock of a signer may be from ours; stock value.
const CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// A part of NodeRestriction. Signers trust the identities in a request, so they must be those of a pod on the node.
pub(super) fn restrict_node(ctx: &AdmissionContext<'_>, node: &str, request: &Value) -> Result<(), ApiError> {
    if ctx.operation != Operation::Create {
        return Err(ctx.forbidden(&format!("unexpected operation {}", ctx.operation.word())));
    }
    let spec = |pointer| text(&request["spec"], pointer);
    let (named, account) = (spec("/nodeName"), spec("/serviceAccountName"));
    if named != node {
        let why = format!(
            "PodCertificateRequest.Spec.NodeName={named:?}, which is not the requesting node {node:?}"
        );
        return Err(ctx.forbidden(&why));
    }
    existing(ctx, "nodes", node, spec("/nodeUID"))?;
    let pod = existing(ctx, "pods", spec("/podName"), spec("/podUID"))?;
    let (name, actual) =
        (format!("{}/{}", ctx.namespace, spec("/podName")), text(&pod, "/spec/serviceAccountName"));
    let why = if text(&pod, "/spec/nodeName") != node {
        format!("pod {name:?} is not running on node {node:?} named in the PodCertificateRequest")
    } else if pod["metadata"]["annotations"][MIRROR].is_string() {
        format!("pod {name:?} is a mirror pod")
    } else if account != actual {
        format!(
            "PodCertificateRequest for pod {name:?} contains serviceAccountName ({account:?}) that differs from \
             running pod ({actual:?})"
        )
    } else {
        return existing(ctx, "serviceaccounts", account, spec("/serviceAccountUID")).map(drop);
    };
    Err(ctx.forbidden(&why))
}

/// A certificate must begin at about the time at which it is issued.
pub(super) fn require_fresh(
    ctx: &AdmissionContext<'_>,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if !ctx.is("certificates.k8s.io", "podcertificaterequests") {
        return Ok(());
    }
    let begin = text(new, "/status/notBefore");
    let is_far = |begin: Timestamp| Timestamp::now().duration_since(begin).abs() >= CLOCK_SKEW;
    if old.is_some_and(|old| text(old, "/status/notBefore") != begin) && begin.parse().is_ok_and(is_far) {
        let detail = "must be set to within 5 minutes of kube-apiserver's current time";
        return Err(ctx.invalid(vec![FieldError::invalid("status.notBefore", begin, detail)]));
    }
    Ok(())
}

fn existing(ctx: &AdmissionContext<'_>, plural: &str, name: &str, uid: &str) -> Result<Value, ApiError> {
    let namespace = if plural == "nodes" { "" } else { ctx.namespace };
    match ctx.get("", plural, namespace, name)? {
        Some(object) if object.uid == uid => Ok(object.value()),
        _ => {
            Err(ctx
                .forbidden(&format!("{plural} {name:?} with UID {uid:?} not found; try again if it is new")))
        }
    }
}
