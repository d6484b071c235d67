//! Asking one webhook: whether it is for a write at all, in which version it sees the objects, and what its answer means.

use std::borrow::Cow;
use std::time::Instant;

use balsa_cel as cel;
use balsa_kinds::kinds::Kind;
use balsa_machinery::names;
use balsa_schema::error::{ApiError, GroupResource};
use balsa_schema::{FieldValidation, patch};
use serde_json::Value;

use super::hook::Hook;
use super::review::{Answer, Review};
use crate::admission::matching::version_for;
use crate::admission::policy::conditions_of_webhook;
use crate::admission::request::{Asked, Shown, Write};
use crate::admission::{AdmissionContext, versions};
use crate::audit::Level;
use crate::metrics::{AdmissionMetrics, Rejection, WebhookCall};
use crate::registry::Registry;
use crate::serving;

/// One request, as it is put to several webhooks.
pub(super) struct Asking<'a> {
    ctx: &'a AdmissionContext<'a>,
    asked: Asked<'a>,
    /// The version that the client named, then the others of the resource.
    versions: Vec<&'a Kind>,
    metrics: &'a AdmissionMetrics,
}

/// The objects of the request in the version that a webhook wants.
pub(super) struct Objects<'a> {
    kind: &'a Kind,
    new: Option<Value>,
    old: Option<Value>,
}

/// Why there is no leave to go on.
pub(super) enum Failure {
    /// The webhook gave no usable answer: its failure policy decides.
    Call(String),
    /// It says no, or cannot be asked.
    Refused(ApiError),
}

impl<'a> Asking<'a> {
    pub fn new(
        ctx: &'a AdmissionContext<'a>,
        registry: &'a Registry,
        asked: Asked<'a>,
        metrics: &'a AdmissionMetrics,
    ) -> Asking<'a> {
        Asking { ctx, asked, versions: versions::equivalents(ctx, registry), metrics }
    }

    /// What the webhook is to see; None if the write is not for it.
    pub async fn shown_to(&self, hook: &Hook, write: Write<'_>) -> Result<Option<Objects<'a>>, ApiError> {
        let Some(kind) = self.version_for(hook, write)? else { return Ok(None) };
        let objects = Objects {
            kind,
            new: versions::shown(self.ctx, kind, write.new).await?.map(Cow::into_owned),
            old: versions::shown(self.ctx, kind, write.old).await?.map(Cow::into_owned),
        };
        Ok(self.meets_conditions(hook, &objects)?.then_some(objects))
    }

    fn version_for(&self, hook: &Hook, write: Write<'_>) -> Result<Option<&'a Kind>, ApiError> {
        self.asked.matching(&self.versions, write, |request| {
            let missing = |_| ApiError::not_found(&GroupResource::new("", "namespaces"), request.namespace);
            Ok(version_for(&hook.constraints, request).map_err(missing)?.map(|at| self.versions[at]))
        })
    }

    fn meets_conditions(&self, hook: &Hook, objects: &Objects<'_>) -> Result<bool, ApiError> {
        if hook.conditions.is_empty() {
            return Ok(true);
        }
        let shown = objects.shown(self.ctx.subresource);
        let request = self.asked.in_form(&shown, &[]);
        match cel::aside(|| conditions_of_webhook(&hook.conditions, &request)) {
            Ok(met) => Ok(met),
            Err(error) if hook.fails => Err(self.ctx.forbidden(&error)),
            Err(_) => Ok(false),
        }
    }

    async fn ask(&self, hook: &Hook, objects: &Objects<'_>, changes: bool) -> Result<Answer, Failure> {
        let started = Instant::now();
        let outcome = self.put_to(hook, objects, changes).await;
        let (code, rejection) = match &outcome {
            Ok(_) => (200, None),
            Err(Failure::Refused(refusal)) => (refusal.code(), Some(Rejection::Answered(refusal.code()))),
            Err(Failure::Call(_)) => (500, hook.fails.then_some(Rejection::CallFailed)),
        };
        let (operation, took) = (self.ctx.operation.word(), started.elapsed());
        serving::spent_elsewhere(took);
        self.metrics.webhook(&WebhookCall { name: &hook.name, changes, operation, took, code, rejection });
        if let (Err(Failure::Call(_)), false) = (&outcome, hook.fails) {
            self.metrics.failed_open(&hook.name, changes);
        }
        outcome
    }

    async fn put_to(&self, hook: &Hook, objects: &Objects<'_>, changes: bool) -> Result<Answer, Failure> {
        if self.ctx.dry_run && !hook.may_run_dry {
            let message = format!("admission webhook {:?} does not support dry run", hook.name);
            return Err(Failure::Refused(ApiError::bad_request(message)));
        }
        let version = hook.review_version.ok_or_else(|| {
            let why = "webhook does not accept known AdmissionReview versions (v1, v1beta1)";
            Failure::Call(format!("could not create admission objects: {why}"))
        })?;
        let review = Review { version, uid: uuid::Uuid::new_v4().to_string(), changes };
        let question = {
            let shown = objects.shown(self.ctx.subresource);
            review.question(&self.asked.in_form(&shown, &[]))
        };
        let answer = hook.server.ask(self.ctx.reader, &question, hook.timeout).await;
        let answer = answer.map_err(|why| Failure::Call(format!("failed to call webhook: {why}")))?;
        let invalid = |why| Failure::Call(format!("received invalid webhook response: {why}"));
        let answer = review.answer(answer).map_err(invalid)?;
        for (key, value) in &answer.audit_annotations {
            let key = format!("{}/{key}", hook.name);
            if names::qualified(&key).is_empty() {
                self.ctx.annotate(&key, value);
            } else {
                tracing::warn!(
                    webhook = hook.name,
                    "dropped an audit annotation whose key is not a qualified name"
                );
            }
        }
        answer.warnings.iter().for_each(|text| self.ctx.warnings.add(text));
        match answer.refusal(&hook.name) {
            Some(refusal) => Err(Failure::Refused(refusal)),
            None => Ok(answer),
        }
    }

    pub async fn judged(&self, hook: &Hook, objects: &Objects<'_>) -> Result<(), Failure> {
        self.ask(hook, objects, false).await.map(drop)
    }

    /// The object as the webhook wants it, in the form in which it is admitted; None if it leaves it as it is.
    pub async fn changed(
        &self,
        hook: &Hook,
        objects: &Objects<'_>,
        place: &str,
    ) -> Result<Option<Value>, Failure> {
        let answer = self.ask(hook, objects, true).await?;
        let Some(operations) = answer.patch else {
            self.note_change(hook, place, false);
            return Ok(None);
        };
        let internal = |why: String| Failure::Refused(ApiError::internal(why));
        let Some(object) = &objects.new else {
            let name = &hook.name;
            return Err(internal(format!(
                "admission webhook {name:?} attempted to modify the object, which is not supported for this operation"
            )));
        };
        let cause = |error: ApiError| {
            let causes = error.status().details.as_ref().and_then(|details| details.causes.first());
            internal(causes.map_or_else(|| error.to_string(), |cause| cause.message.clone()))
        };
        let patched = patch::json(objects.kind, object, &operations).map_err(cause)?;
        let is_changed = patched != *object;
        self.note_change(hook, place, is_changed);
        self.note_patch(hook, place, &operations);
        if !is_changed {
            return Ok(None);
        }
        let patched = versions::decoded(self.ctx, objects.kind, patched, FieldValidation::Ignore);
        let patched = patched.map_err(|error| internal(error.to_string()))?;
        versions::admitted(self.ctx, objects.kind, patched).await.map(Some).map_err(Failure::Refused)
    }

    /// What a failure means for the write; None if it goes on.
    pub fn refusal(&self, hook: &Hook, failure: Failure, phase: &str, place: &str) -> Option<ApiError> {
        let why = match failure {
            Failure::Refused(refusal) => return Some(refusal),
            Failure::Call(why) => why,
        };
        let why = format!("failed calling webhook {:?}: {why}", hook.name);
        if hook.fails {
            return Some(ApiError::internal(why));
        }
        tracing::warn!(webhook = hook.name, configuration = hook.configuration, "passed over: {why}");
        let key = format!("failed-open.{phase}.webhook.admission.k8s.io/{place}");
        self.ctx.annotate(&key, &hook.name);
        None
    }

    fn note_change(&self, hook: &Hook, place: &str, mutated: bool) {
        if !self.ctx.audit.records(Level::Metadata) {
            return;
        }
        let (configuration, webhook) = (&hook.configuration, &hook.name);
        let value =
            serde_json::json!({"configuration": configuration, "webhook": webhook, "mutated": mutated});
        self.ctx.annotate(&format!("mutation.webhook.admission.k8s.io/{place}"), &value.to_string());
    }

    /// It holds parts of the object, and stands only where the object may stand as well.
    fn note_patch(&self, hook: &Hook, place: &str, patch: &[u8]) {
        if !self.ctx.audit.records(Level::Request) {
            return;
        }
        let (configuration, webhook) = (&hook.configuration, &hook.name);
        let patch: Value = serde_json::from_slice(patch).unwrap_or_default();
        let value = serde_json::json!({
            "configuration": configuration, "webhook": webhook, "patch": patch, "patchType": "JSONPatch",
        });
        self.ctx.annotate(&format!("patch.webhook.admission.k8s.io/{place}"), &value.to_string());
    }
}

impl Objects<'_> {
    fn shown(&self, subresource: &str) -> Shown<'_> {
        let write = Write { new: self.new.as_ref(), old: self.old.as_ref() };
        Shown::as_is(self.kind, subresource, write)
    }
}
