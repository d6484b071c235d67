//! The authorizers in their order. The first that says yes or no decides; what the others said becomes the reason of a no.
//!
//! Those in this process answer at once, so that a request which they decide never waits.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::webhook::Webhook;
use super::{Authorizer, Decision, node};
use crate::request::{RequestInfo, User};

#[derive(Clone)]
pub enum Step {
    Node,
    Rbac,
    AlwaysAllow,
    AlwaysDeny,
    Webhook(Arc<Webhook>),
}

impl Step {
    /// None for webhooks.
    pub fn type_in_process(&self) -> Option<&'static str> {
        match self {
            Step::Node => Some("Node"),
            Step::Rbac => Some("RBAC"),
            Step::AlwaysAllow => Some("AlwaysAllow"),
            Step::AlwaysDeny => Some("AlwaysDeny"),
            Step::Webhook(_) => None,
        }
    }
}

/// Replaced as a whole when the configuration changes.
pub type Chain = Vec<Step>;

/// What those said who did not decide.
#[derive(Default)]
pub struct Opinions {
    reasons: Vec<String>,
    errors: Vec<String>,
}

impl Opinions {
    fn hear(&mut self, said: Decision) -> ControlFlow<Decision> {
        if said.allowed || said.denied {
            return ControlFlow::Break(said);
        }
        self.reasons.extend(Some(said.reason).filter(|reason| !reason.is_empty()));
        self.errors.extend(said.error);
        ControlFlow::Continue(())
    }

    fn conclude(self) -> Decision {
        let error = match &self.errors[..] {
            [] => None,
            [one] => Some(one.clone()),
            many => Some(format!("[{}]", many.join(", "))),
        };
        Decision { error, ..Decision::none(self.reasons.join("\n")) }
    }
}

/// Where the way through the chain has led.
pub enum Progress {
    Decided(Decision),
    /// The step at this place has to be awaited.
    Waits(usize, Opinions),
}

impl Authorizer {
    /// Goes on from a step, up to a decision or a webhook.
    pub(super) fn walk(
        &self,
        chain: &[Step],
        from: usize,
        mut opinions: Opinions,
        (user, request): (&User, &RequestInfo),
    ) -> Progress {
        for (at, step) in chain.iter().enumerate().skip(from) {
            let said = match step {
                Step::Node => self.ask_node(user, request),
                Step::Rbac => {
                    let verdict = self.index.rbac(self.reader.as_ref(), |rbac| rbac.check(user, request));
                    Decision { allowed: verdict.allowed, ..Decision::none(verdict.reason) }
                }
                Step::AlwaysAllow => Decision::yes(""),
                Step::AlwaysDeny => Decision::none("Everything is forbidden."),
                Step::Webhook(_) => return Progress::Waits(at, opinions),
            };
            if let ControlFlow::Break(decision) = opinions.hear(said) {
                return Progress::Decided(decision);
            }
        }
        Progress::Decided(opinions.conclude())
    }

    fn ask_node(&self, user: &User, request: &RequestInfo) -> Decision {
        match node::name_of(user).map(|name| node::check(self, name, request)) {
            Some(Ok(())) => Decision::yes(""),
            Some(Err(reason)) => Decision::none(reason),
            None if node::is_own_strike_of_machine(user, request) => Decision::yes(""),
            None => Decision::none(""),
        }
    }

    /// The rest of the way, from a webhook on.
    pub(super) async fn walk_on(
        &self,
        chain: Arc<Chain>,
        mut at: usize,
        mut opinions: Opinions,
        asked: (&User, &RequestInfo),
    ) -> Decision {
        loop {
            if let Step::Webhook(webhook) = &chain[at] {
                let said = webhook.authorize(asked.0, asked.1).await;
                if let ControlFlow::Break(decision) = opinions.hear(said) {
                    return decision;
                }
            }
            match self.walk(&chain, at + 1, opinions, asked) {
                Progress::Decided(decision) => return decision,
                Progress::Waits(next, so_far) => (at, opinions) = (next, so_far),
            }
        }
    }
}
