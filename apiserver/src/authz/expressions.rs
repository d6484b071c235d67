//! What CEL expressions may ask about rights: the variable `authorizer`.
//!
//! An evaluation cannot await, so its thread waits where a webhook has to be asked; [`cel::aside`] sees to it that no task
//! depends on that thread. How many do so at a time is bounded, and so is the time of all questions of one request.

use std::sync::Arc;

use balsa_cel::{self as cel, Answer, Question};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::time::Instant;

use super::chain::{Opinions, Progress};
use super::{Authorizer, Decision};
use crate::limits;
use crate::request::{GROUP_MASTERS, RequestInfo, User, service_account_groups};
use crate::sharing::Consumer;

impl Authorizer {
    /// Answers about `user`, or about the service accounts that an expression names. Evaluate it inside of [`cel::aside`].
    pub fn for_expressions(&self, user: &User) -> Arc<dyn cel::Authorizer> {
        let until = Instant::now() + limits::REQUEST_TIMEOUT;
        Arc::new(Asker { authorizer: self.clone(), user: user.clone(), until })
    }
}

struct Asker {
    authorizer: Authorizer,
    user: User,
    until: Instant,
}

impl cel::Authorizer for Asker {
    fn authorize(&self, question: &Question) -> Answer {
        let account = question.service_account.as_ref().map(|(namespace, name)| User {
            name: format!("system:serviceaccount:{namespace}:{name}"),
            groups: service_account_groups(namespace),
            ..User::default()
        });
        let request = RequestInfo {
            is_resource_request: question.path.is_none(),
            verb: question.verb.clone(),
            api_group: question.group.clone(),
            api_version: "*".to_owned(),
            namespace: question.namespace.clone(),
            resource: question.resource.clone(),
            subresource: question.subresource.clone(),
            name: question.name.clone(),
            field_selector: question.field_selector.clone(),
            label_selector: question.label_selector.clone(),
            path: question.path.clone().unwrap_or_default(),
            ..RequestInfo::default()
        };
        let Decision { allowed, reason, error, .. } =
            self.decide(account.as_ref().unwrap_or(&self.user), &request);
        Answer { allowed, reason, error }
    }
}

impl Asker {
    fn decide(&self, user: &User, request: &RequestInfo) -> Decision {
        if user.in_group(GROUP_MASTERS) {
            return Decision::yes("");
        }
        let authorizer = &self.authorizer;
        let chain = authorizer.chain.load_full();
        let (at, opinions) = match authorizer.walk(&chain, 0, Opinions::default(), (user, request)) {
            Progress::Decided(decision) => return decision,
            Progress::Waits(at, opinions) => (at, opinions),
        };
        let Ok(_place) = authorizer.waiting.take(Consumer::of(&self.user), 1) else {
            return Decision::failed("too many expressions wait for an authorization webhook");
        };
        let Some(runtime) = Handle::try_current()
            .ok()
            .filter(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
        else {
            return Decision::failed("this thread cannot wait for an authorization webhook");
        };
        let answer = authorizer.walk_on(chain, at, opinions, (user, request));
        let answer =
            cel::aside(|| runtime.block_on(async { tokio::time::timeout_at(self.until, answer).await }));
        answer.unwrap_or_else(|_| Decision::failed("context deadline exceeded"))
    }
}
