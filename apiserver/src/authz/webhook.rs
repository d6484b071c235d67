//! An authorizer elsewhere: asked by a SubjectAccessReview, whose answer counts for a while.
//!
//! In: a request that its conditions match. Out: a [`Decision`], within its time limit. What goes wrong has the decision of its
//! failure policy, and is the error of the answer.
//! Source: k8s.io/apiserver `plugin/pkg/authorizer/webhook` (behaviour).

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Decision;
use super::attributes::review_spec;
use super::match_conditions::MatchConditions;
use crate::limits;
use crate::remote::{Answers, RemoteWebhook};
use crate::request::{RequestInfo, User};
use crate::sharing::Consumer;

pub struct Webhook {
    pub remote: RemoteWebhook,
    pub version: ReviewVersion,
    pub conditions: MatchConditions,
    pub failure_policy: FailurePolicy,
    /// How long a yes and a no count; zero: not beyond the request.
    pub authorized_ttl: Duration,
    pub unauthorized_ttl: Duration,
    pub answers: Answers<Decision>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReviewVersion {
    V1,
    V1beta1,
}

/// What counts without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailurePolicy {
    NoOpinion,
    Deny,
}

#[derive(Deserialize)]
struct Answer {
    kind: String,
    #[serde(default)]
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    allowed: bool,
    denied: bool,
    reason: String,
}

impl Webhook {
    pub async fn authorize(&self, user: &User, request: &RequestInfo) -> Decision {
        let spec = review_spec(user, request);
        match self.conditions.matches(&spec) {
            Ok(true) => {}
            Ok(false) => return Decision::none(""),
            Err(why) => return self.failure(why),
        }
        let key = Answers::<Decision>::key(spec.to_string().as_bytes());
        if let Some(known) = self.answers.get(&key) {
            return known;
        }
        let decision = match self.remote.ask_for(&Consumer::of(user), &self.review(spec)).await {
            Ok(answer) => match Answer::deserialize(&answer) {
                Ok(Answer { kind, status }) if kind == "SubjectAccessReview" => status.into_decision(),
                Ok(Answer { kind, .. }) => {
                    return self.failure(format!("the webhook answered with the kind {kind:?}"));
                }
                Err(why) => return self.failure(format!("the webhook answered with nonsense: {why}")),
            },
            Err(why) => return self.failure(why.to_string()),
        };
        if has_usual_size(request) {
            match decision.allowed {
                true => self.answers.keep(key, decision.clone(), self.authorized_ttl),
                false => self.answers.keep_refusal(key, decision.clone(), self.unauthorized_ttl),
            }
        }
        decision
    }

    fn review(&self, mut spec: Value) -> Value {
        let version = match self.version {
            ReviewVersion::V1 => "v1",
            ReviewVersion::V1beta1 => {
                // Its one difference.
                if let Some(groups) = spec.as_object_mut().and_then(|spec| spec.remove("groups")) {
                    spec["group"] = groups;
                }
                "v1beta1"
            }
        };
        json!({
            "apiVersion": format!("authorization.k8s.io/{version}"), "kind": "SubjectAccessReview",
            "metadata": {}, "spec": spec, "status": {"allowed": false},
        })
    }

    fn failure(&self, error: String) -> Decision {
        tracing::warn!(error, "an authorization webhook gave no answer");
        let denied = self.failure_policy == FailurePolicy::Deny;
        Decision { denied, error: Some(error), ..Decision::default() }
    }
}

impl Status {
    fn into_decision(self) -> Decision {
        let Status { allowed, denied, reason } = self;
        let error = (allowed && denied)
            .then(|| "webhook subject access review returned both allow and deny response".to_owned());
        Decision { allowed: allowed && !denied, denied, reason, error }
    }
}

/// What a client makes up must not fill the memory.
fn has_usual_size(request: &RequestInfo) -> bool {
    let RequestInfo { verb, path, api_group, api_version, resource, subresource, namespace, name, .. } =
        request;
    let texts = [verb, path, api_group, api_version, resource, subresource, namespace, name];
    texts.into_iter().map(String::len).sum::<usize>() < limits::KEPT_REQUEST_BYTES
}
