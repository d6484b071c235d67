//! Puts a write before what the cluster's owner lays down: policies and webhooks, first those that change it, then those that judge.
//!
//! The same for all verbs and both doors. Where there are none of them, a write costs a look at a few versions.

use std::future::Future;
use std::time::Instant;

use balsa_base::flags::kubernetes::Gate;
use balsa_kinds::kinds;
use balsa_schema::error::{ApiError, FieldError};
use serde_json::Value;

use super::{Api, Target, Writer};
use crate::admission::{self, AdmissionContext, Operation, Passes, PluginName, Write};
use crate::authz::{check_attester, check_pod_signer};
use crate::metrics::Step;

/// What a new object refers to, and clients often create right before it.
const REFERENCED: [(&str, &str); 4] = [
    ("", "namespaces"),
    ("", "serviceaccounts"),
    ("node.k8s.io", "runtimeclasses"),
    ("scheduling.k8s.io", "priorityclasses"),
];

impl Api {
    /// A request as admission sees it.
    pub fn admission_context<'a>(
        &'a self,
        operation: Operation,
        target: &'a Target,
        writer: &'a Writer,
    ) -> AdmissionContext<'a> {
        AdmissionContext {
            operation,
            kind: &target.kind,
            subresource: &target.subresource,
            namespace: &target.namespace,
            name: &target.name,
            user: &writer.user,
            dry_run: writer.dry_run,
            options: writer.options(),
            config: &self.admission,
            reader: &self.cache,
            warnings: &writer.warnings,
            audit: &writer.audit,
        }
    }

    /// Runs the mutating plugins on a new object. A cache that lags is no proof that a namespace or an account is absent, so a
    /// refusal only stands once the cache is as new as the store.
    pub(super) async fn admit_new(
        &self,
        ctx: &AdmissionContext<'_>,
        target: &Target,
        object: &mut Value,
    ) -> Result<(), ApiError> {
        let seen = self.cache.revision();
        let Err(refusal) = admission::admit(ctx, object, None).await else { return Ok(()) };
        Box::pin(self.catch_up(target)).await?;
        let has_changed = |(group, plural): (&str, &str)| {
            let resource = kinds::lookup_resource(group, plural).and_then(|kind| self.cache.resource(kind));
            resource.is_some_and(|resource| resource.current().last_change > seen)
        };
        if REFERENCED.into_iter().any(has_changed) {
            admission::admit(ctx, object, None).await
        } else {
            Err(refusal)
        }
    }

    /// Lets policies and webhooks change an object that the plugins have seen; after a change the plugins see it again, and so do
    /// those that ask for it. `object` is None where a request has none. True if it has changed: what the server itself sets must
    /// then be set anew.
    pub async fn let_change(
        &self,
        ctx: &AdmissionContext<'_>,
        mut object: Option<&mut Value>,
        old: Option<&Value>,
    ) -> Result<bool, ApiError> {
        let mut passes = Passes::default();
        let before = object.as_deref().map(identity);
        self.one_pass(ctx, object.as_deref_mut(), old, &mut passes).await?;
        if !passes.is_changed {
            return Ok(false);
        }
        passes.is_second = true;
        if let Some(object) = object.as_deref_mut().filter(|_| ctx.operation != Operation::Connect) {
            admission::admit(ctx, object, old).await?;
        }
        self.one_pass(ctx, object.as_deref_mut(), old, &mut passes).await?;
        if object.as_deref().map(identity) != before {
            return Err(ApiError::internal("admission changed the name or the namespace of the object"));
        }
        Ok(true)
    }

    async fn one_pass(
        &self,
        ctx: &AdmissionContext<'_>,
        mut object: Option<&mut Value>,
        old: Option<&Value>,
        passes: &mut Passes,
    ) -> Result<(), ApiError> {
        let registry = self.registry.load();
        if let Some(object) =
            object.as_deref_mut().filter(|_| ctx.config.is_enabled(PluginName::MutatingAdmissionPolicy))
        {
            self.mutations.mutate(ctx, &self.authorizer, &registry, object, old, passes).await?;
        }
        if ctx.config.is_enabled(PluginName::MutatingAdmissionWebhook) && is_for_webhooks(ctx) {
            self.webhooks.change(ctx, &self.authorizer, &registry, object, old, passes).await?;
        }
        Ok(())
    }

    /// Trust bundles and pod certificates take a right on their signer, and experiments the rights for their faults.
    pub(super) async fn require_further_rights(
        &self,
        ctx: &AdmissionContext<'_>,
        new: &Value,
        old: Option<&Value>,
    ) -> Result<(), ApiError> {
        match (ctx.kind.group.as_str(), ctx.kind.plural.as_str(), old) {
            ("certificates.k8s.io", "clustertrustbundles", _)
                if ctx.config.is_enabled(PluginName::ClusterTrustBundleAttest) =>
            {
                Box::pin(check_attester(&self.authorizer, ctx.user, new, old)).await
            }
            (balsa_machinery::chaos::GROUP, ..) => {
                Box::pin(admission::chaos::require_rights(ctx, &self.authorizer, new, old)).await
            }
            ("certificates.k8s.io", "podcertificaterequests", Some(old)) => {
                Box::pin(check_pod_signer(&self.authorizer, ctx.user, new, old)).await
            }
            _ => Ok(()),
        }
    }

    /// Parts of the status of a ResourceClaim take rights of their own. `verb` is `update` or `patch`.
    pub(super) async fn missing_claim_rights(
        &self,
        target: &Target,
        writer: &Writer,
        verb: &str,
        [new, old]: [&Value; 2],
    ) -> Result<Vec<FieldError>, ApiError> {
        let is_status = target.subresource == "status" && target.kind.is("resource.k8s.io", "resourceclaims");
        if !is_status || !self.features.is_on(Gate::DraGranularStatusAuthorization) {
            return Ok(Vec::new());
        }
        let (request, kind) = (target.info(verb), target.kind.working());
        let missing =
            admission::missing_claim_rights(&self.authorizer, &writer.user, &request, kind, [new, old]);
        Box::pin(missing).await
    }

    /// Measures one step of admission.
    pub async fn step<T>(
        &self,
        step: Step,
        ctx: &AdmissionContext<'_>,
        work: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let started = Instant::now();
        let outcome = work.await;
        self.metrics.admission.step(step, ctx.operation.word(), outcome.is_err(), started.elapsed());
        outcome
    }

    /// Puts a write that is valid and complete before those that judge.
    pub async fn judge(
        &self,
        ctx: &AdmissionContext<'_>,
        new: Option<&Value>,
        old: Option<&Value>,
    ) -> Result<(), ApiError> {
        self.step(Step::Validate, ctx, self.ask_judges(ctx, new, old)).await
    }

    async fn ask_judges(
        &self,
        ctx: &AdmissionContext<'_>,
        new: Option<&Value>,
        old: Option<&Value>,
    ) -> Result<(), ApiError> {
        let (registry, write) = (self.registry.load(), Write { new, old });
        if ctx.config.is_enabled(PluginName::ValidatingAdmissionPolicy) {
            self.policies.check(ctx, &self.authorizer, &registry, write).await?;
        }
        if ctx.config.is_enabled(PluginName::ValidatingAdmissionWebhook) && is_for_webhooks(ctx) {
            self.webhooks.judge(ctx, &self.authorizer, &registry, write).await?;
        }
        Ok(())
    }

    /// The body of a request that stores nothing itself, such as a binding, as admission leaves it.
    pub async fn admit_body(&self, ctx: &AdmissionContext<'_>, body: &Value) -> Result<Value, ApiError> {
        let mut body = body.clone();
        self.let_change(ctx, Some(&mut body), None).await?;
        self.judge(ctx, Some(&body), None).await?;
        Ok(body)
    }
}

/// A broken webhook must not keep the server from starting.
fn is_for_webhooks(ctx: &AdmissionContext<'_>) -> bool {
    !ctx.options.is_own()
}

fn identity(object: &Value) -> [Value; 2] {
    ["namespace", "name"].map(|member| object["metadata"][member].clone())
}
