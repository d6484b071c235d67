//! Approves a kubelet's client certificate if its requester may create the subresource `selfnodeclient` or `nodeclient`.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{created_at, name_of, time_until};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReviewSpec};
use serde_json::json;

use super::request::Request;
use super::{Csr, KUBELET_CLIENT, condition, is_open, with_condition};
use crate::limits::{APPROVAL_RETRY_MAX, APPROVAL_RETRY_MIN};

/// When to ask again after a denial; the binding may be created after the request.
struct RetryAt(Timestamp);

struct Review {
    csr: Arc<Csr>,
    /// The node asks for its own name.
    is_renewal: bool,
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(csr) = world.signing_requests.find(key) else { return Vec::new() };
    if csr.spec.signer_name != KUBELET_CLIENT || !is_open(&csr) || condition(&csr, "Approved").is_some() {
        return Vec::new();
    }
    if let Some(after) = world.memory.recall::<RetryAt>(&*csr).and_then(|retry| time_until(retry.0, now)) {
        return vec![Action::LookAgain { after }];
    }
    let Ok(request) = Request::checked(&csr) else { return Vec::new() };
    vec![Action::ask(Review { is_renewal: request.common_names == csr.spec.username.as_slice(), csr })]
}

#[async_trait]
impl Question for Review {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, now: Timestamp) -> Answer {
        let csr = &*self.csr;
        let whose = if self.is_renewal && outside.allows(review(csr, "selfnodeclient")).await? {
            "self kubelet"
        } else if outside.allows(review(csr, "nodeclient")).await? {
            "kubelet"
        } else {
            let age = now.duration_since(created_at(&csr.metadata)).unsigned_abs();
            let after = age.clamp(APPROVAL_RETRY_MIN, APPROVAL_RETRY_MAX);
            return Ok(vec![Action::remember(csr, RetryAt(now + after)), Action::LookAgain { after }]);
        };
        let message = format!("Auto approving {whose} client certificate after SubjectAccessReview.");
        let body = json!(with_condition(csr, "Approved", "AutoApproved", message, now));
        Ok(vec![Action::Replace { target: Target::exactly(csr), subresource: "approval", body }])
    }
}

fn review(csr: &Csr, subresource: &str) -> SubjectAccessReviewSpec {
    let spec = csr.spec.clone();
    SubjectAccessReviewSpec {
        user: spec.username,
        uid: spec.uid,
        groups: spec.groups,
        extra: spec.extra,
        resource_attributes: Some(ResourceAttributes {
            verb: Some("create".to_owned()),
            group: Some("certificates.k8s.io".to_owned()),
            version: Some("*".to_owned()),
            resource: Some("certificatesigningrequests".to_owned()),
            subresource: Some(subresource.to_owned()),
            ..ResourceAttributes::default()
        }),
        non_resource_attributes: None,
    }
}

impl fmt::Display for Review {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "review the requester of {}", name_of(&self.csr.metadata))
    }
}
