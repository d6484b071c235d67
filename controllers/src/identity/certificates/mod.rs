//! certificatesigningrequest-approving, -signing and -cleaner.
//!
//! ```text
//! pending ──a kubelet's client request that RBAC permits, or a person──► Approved ──signer's rules──► issued │ Failed
//! ```
//! Source: the Kubernetes documentation, "Certificates and Certificate Signing Requests".

mod approve;
mod authority;
#[cfg(test)]
mod authority_test;
mod clean;
mod flags;
mod request;
mod sign;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::api_time;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::{
    CertificateSigningRequest as Csr, CertificateSigningRequestCondition as Condition,
};

pub use self::flags::SigningFlags;

pub const APPROVER: Controller = Controller {
    name: "certificatesigningrequest-approving-controller",
    workers: 5,
    keys: &keys,
    plan: &approve::plan,
};
pub const SIGNER: Controller = Controller {
    name: "certificatesigningrequest-signing-controller",
    workers: 5,
    keys: &keys,
    plan: &sign::plan,
};
pub const CLEANER: Controller = Controller {
    name: "certificatesigningrequest-cleaner-controller",
    workers: 1,
    keys: &keys,
    plan: &clean::plan,
};

const KUBELET_SERVING: &str = "kubernetes.io/kubelet-serving";
const KUBELET_CLIENT: &str = "kubernetes.io/kube-apiserver-client-kubelet";
const APISERVER_CLIENT: &str = "kubernetes.io/kube-apiserver-client";
const LEGACY_UNKNOWN: &str = "kubernetes.io/legacy-unknown";

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::CertificateSigningRequest(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn condition<'a>(csr: &'a Csr, type_: &str) -> Option<&'a Condition> {
    csr.status
        .as_ref()?
        .conditions
        .iter()
        .flatten()
        .find(|condition| condition.type_ == type_ && condition.status == "True")
}

fn certificate(csr: &Csr) -> Option<&[u8]> {
    csr.status.as_ref()?.certificate.as_ref().map(|pem| pem.0.as_slice()).filter(|pem| !pem.is_empty())
}

/// Neither issued nor rejected.
fn is_open(csr: &Csr) -> bool {
    certificate(csr).is_none() && condition(csr, "Denied").is_none() && condition(csr, "Failed").is_none()
}

fn with_condition(csr: &Csr, type_: &str, reason: &str, message: String, now: Timestamp) -> Csr {
    let mut csr = csr.clone();
    csr.status.get_or_insert_default().conditions.get_or_insert_default().push(Condition {
        type_: type_.to_owned(),
        status: "True".to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message),
        last_update_time: Some(api_time(now)),
        last_transition_time: Some(api_time(now)),
    });
    csr
}
