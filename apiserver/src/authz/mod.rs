//! Authorizes requests with the Node, RBAC and webhook authorizers.
//!
//! Superusers are always allowed. For other users, the first authorizer that allows or denies decides.
//!
//! In: a [`User`] and a [`RequestInfo`]. Out: a [`Decision`], or ([`Authorizer::require`]) the stock 403.
//! Rules come from the cache. Before each check the versions of roles, bindings and pods there
//! are compared with those already indexed, and only objects that changed are read again, so that a check costs
//! microseconds and a revoked right is gone with the revision that revoked it. Only a [`webhook`] is waited for.

mod attributes;
pub mod bootstrap;
mod chain;
mod config;
mod coverage;
mod escalation;
mod expressions;
mod flags;
mod follow;
mod index;
mod match_conditions;
pub(crate) mod node;
mod node_graph;
mod rbac;
mod review;
mod review_errors;
mod rule;
mod signer;
mod text;
mod webhook;

#[cfg(test)]
mod authz_test;
#[cfg(test)]
pub(crate) mod fake;

use std::borrow::Cow;
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use balsa_schema::error::ApiError;

use self::chain::{Chain, Opinions, Progress, Step};
use self::index::Index;
use crate::audit::AuditContext;
use crate::cache::Reader;
use crate::limits;
use crate::request::{GROUP_MASTERS, RequestInfo, User};
use crate::sharing::Budget;

pub use self::escalation::check_escalation;
pub use self::flags::{AuthzArgs, AuthzConfig, ConfigFile};
pub use self::node_graph::api_reference;
pub(crate) use self::node_graph::names_secret;
pub use self::rbac::service_account_user;
pub use self::rule::Rule;
pub use self::signer::{check_attester, check_pod_signer, check_signer};
pub(crate) use escalation::check_grants;

/// `reason` says which binding allowed, or why nothing did; often empty for a no.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    pub allowed: bool,
    /// An authorizer said no for all others. Without a yes the request is refused in any case.
    pub denied: bool,
    pub reason: String,
    /// What kept an authorizer from having an opinion.
    pub error: Option<String>,
}

impl Decision {
    fn yes(reason: impl Into<String>) -> Self {
        Self { allowed: true, ..Self::none(reason) }
    }

    /// No opinion.
    fn none(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), ..Self::default() }
    }

    fn failed(why: &str) -> Self {
        Self { error: Some(why.to_owned()), ..Self::default() }
    }

    fn note(&self, audit: &AuditContext) {
        let reason = match &self.error {
            Some(_) if !self.allowed => "internal error",
            _ => {
                let decision = if self.allowed { "allow" } else { "forbid" };
                audit.annotate("authorization.k8s.io/decision", decision);
                &self.reason
            }
        };
        audit.annotate("authorization.k8s.io/reason", reason);
    }
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Authorizer {
    reader: Arc<dyn Reader>,
    index: Arc<Index>,
    chain: Arc<ArcSwap<Chain>>,
    /// Threads that may wait for webhooks on behalf of expressions.
    waiting: Budget,
}

impl Authorizer {
    /// With the authorizers for nodes and roles.
    pub fn new(reader: Arc<dyn Reader>) -> Self {
        Self::with_chain(reader, vec![Step::Node, Step::Rbac])
    }

    fn with_chain(reader: Arc<dyn Reader>, chain: Chain) -> Self {
        Self {
            reader,
            index: Arc::new(Index::new()),
            chain: Arc::new(ArcSwap::from_pointee(chain)),
            waiting: Budget::shared(
                "threads that wait for authorization webhooks",
                limits::WAITING_EXPRESSIONS,
            ),
        }
    }

    /// Waits for a webhook, if one has to be asked; all other authorizers answer at once.
    pub async fn authorize(&self, user: &User, request: &RequestInfo) -> Decision {
        if user.in_group(GROUP_MASTERS) {
            return Decision::yes("");
        }
        let chain = self.chain.load();
        match self.walk(&chain, 0, Opinions::default(), (user, request)) {
            Progress::Decided(decision) => decision,
            Progress::Waits(at, opinions) => {
                let chain = Guard::into_inner(chain);
                let answer = self.walk_on(chain, at, opinions, (user, request));
                let answer = Box::pin(tokio::time::timeout(limits::REQUEST_TIMEOUT, answer)).await;
                answer.unwrap_or_else(|_| Decision::failed("context deadline exceeded"))
            }
        }
    }

    /// The stock 403 unless the request may go on. Every request to act passes here; reviews only ask `authorize`.
    pub async fn require(&self, user: &User, request: &RequestInfo) -> Result<(), ApiError> {
        self.require_noted(user, request, None).await
    }

    /// The 403 for a request that `user` may not make.
    pub(crate) fn refusal(user: &User, request: &RequestInfo, reason: &str) -> ApiError {
        text::forbidden(user, request, reason)
    }

    /// As `require`, with the decision in the request's audit events.
    pub async fn require_noted(
        &self,
        user: &User,
        request: &RequestInfo,
        audit: Option<&AuditContext>,
    ) -> Result<(), ApiError> {
        let mut asked = Cow::Borrowed(request);
        let mut decision = self.authorize(user, request).await;
        if decision.allowed && opens_session(request) && request.verb != "create" {
            asked.to_mut().verb = "create".to_owned();
            decision = self.authorize(user, &asked).await;
        }
        if let Some(audit) = audit {
            decision.note(audit);
        }
        match decision.error {
            _ if decision.allowed => Ok(()),
            Some(error) => Err(text::undecided(&asked, &error)),
            None => Err(text::forbidden(user, &asked, &decision.reason)),
        }
    }
}

/// WebSocket clients open sessions in a pod by GET. That acts as a POST does, and takes the same right as well
/// (kubernetes #133515; stock's default since 1.35).
fn opens_session(request: &RequestInfo) -> bool {
    request.api_group.is_empty()
        && request.resource == "pods"
        && matches!(request.subresource.as_str(), "exec" | "attach" | "portforward")
}
