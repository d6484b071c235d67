//! The plugins `MutatingAdmissionWebhook` and `ValidatingAdmissionWebhook`: servers that are asked before a write, as configurations
//! say.
//!
//! In: a write as admission sees it. Out: the changed object, or one refusal. Webhooks that change are asked one after the other, the
//! others all at once. A server that does not answer well within its time refuses the write, or is passed over, as its
//! configuration says; requests that it does not match never wait for it.
//! Source: k8s.io/apiserver 0.36 pkg/admission/plugin/webhook (behaviour and texts).

mod call;
mod hook;
mod review;

#[cfg(test)]
mod review_test;

use balsa_schema::error::ApiError;
use futures::future::join_all;
use serde_json::Value;

use super::followed::Followed;
use super::passes::Passes;
use super::request::{Asked, Write};
use super::{AdmissionConfig, AdmissionContext};
use crate::authz::Authorizer;
use crate::egress::Egress;
use crate::metrics::AdmissionMetrics;
use crate::registry::Registry;
use crate::remote::Logins;
use call::{Asking, Failure};
use hook::Hook;

pub struct Webhooks {
    changing: Followed<Vec<Hook>, 1>,
    judging: Followed<Vec<Hook>, 1>,
    metrics: AdmissionMetrics,
}

impl Webhooks {
    pub(crate) fn of(metrics: AdmissionMetrics, config: &AdmissionConfig, egress: &Egress) -> Webhooks {
        let to_endpoints = config.routes_to_endpoints;
        let hooks = |logins: Logins| {
            let egress = egress.clone();
            move |[configurations]: [Vec<Value>; 1]| {
                let hooks = configurations.iter().flat_map(|one| Hook::all(one, &logins, &egress));
                hooks.map(|hook| Hook { server: hook.server.routed(to_endpoints), ..hook }).collect()
            }
        };
        Webhooks {
            changing: Followed::new(["mutatingwebhookconfigurations"], hooks(config.mutating_logins.clone())),
            judging: Followed::new(
                ["validatingwebhookconfigurations"],
                hooks(config.validating_logins.clone()),
            ),
            metrics,
        }
    }

    /// Lets each webhook change the object, which is None where a request has none.
    pub async fn change(
        &self,
        ctx: &AdmissionContext<'_>,
        authorizer: &Authorizer,
        registry: &Registry,
        mut object: Option<&mut Value>,
        old: Option<&Value>,
        passes: &mut Passes,
    ) -> Result<(), ApiError> {
        let hooks = self.changing.current(ctx)?;
        if hooks.is_empty() {
            return Ok(());
        }
        let asking = Asking::new(ctx, registry, Asked::new(ctx, authorizer)?, &self.metrics);
        passes.webhooks.begin(passes.is_second, object.as_deref());
        for (at, hook) in hooks.iter().enumerate() {
            let write = Write { new: object.as_deref(), old };
            let Some(shown) = Box::pin(asking.shown_to(hook, write)).await? else { continue };
            if !passes.webhooks.is_due(passes.is_second, &hook.key()) {
                continue;
            }
            let place = format!("round_{}_index_{at}", u8::from(passes.is_second));
            let changed = match Box::pin(asking.changed(hook, &shown, &place)).await {
                Ok(changed) => changed,
                Err(failure) => {
                    asking.refusal(hook, failure, "mutation", &place).map_or(Ok(()), Err)?;
                    None
                }
            };
            if let (Some(changed), Some(object)) = (changed, object.as_deref_mut())
                && *object != changed
            {
                *object = changed;
                passes.webhooks.changed();
                passes.is_changed = true;
            }
            if hook.wants_changes {
                passes.webhooks.wants_changes(hook.key());
            }
        }
        passes.webhooks.end(object.as_deref());
        Ok(())
    }

    /// Asks all that the write is for. The first refusal in the order of the configurations counts.
    pub async fn judge(
        &self,
        ctx: &AdmissionContext<'_>,
        authorizer: &Authorizer,
        registry: &Registry,
        write: Write<'_>,
    ) -> Result<(), ApiError> {
        let hooks = self.judging.current(ctx)?;
        if hooks.is_empty() {
            return Ok(());
        }
        let asking = Asking::new(ctx, registry, Asked::new(ctx, authorizer)?, &self.metrics);
        let mut called = Vec::new();
        for hook in hooks.iter() {
            if let Some(shown) = Box::pin(asking.shown_to(hook, write)).await? {
                called.push((hook, shown));
            }
        }
        let answers = called.iter().enumerate().map(async |(at, (hook, shown))| {
            let answer = asking.judged(hook, shown).await;
            let refusal = |failure: Failure| {
                asking.refusal(hook, failure, "validating", &format!("round_0_index_{at}"))
            };
            answer.err().and_then(refusal)
        });
        join_all(answers).await.into_iter().flatten().next().map_or(Ok(()), Err)
    }
}
