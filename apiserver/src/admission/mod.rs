//! Runs admission plugins, policies and webhooks in upstream's order.
//!
//! [`admit`] runs after authorization and before validation and may change the object; [`validate`] looks at what became
//! of it. In: the request's words, the object in stored form, and the cache. Out: the object, or one error. Nothing here
//! writes; a plugin may wait a moment for the cache to see what another request has just made.
//! The administrator's policies and webhooks run after the plugins: first those that change the object
//! ([`FollowedMutations`], [`Webhooks`]), then those that judge it ([`FollowedPolicies`], [`Webhooks`]).
//! Quotas are charged in the transaction that stores it ([`Quotas`]).

pub(crate) mod chaos;
mod claim_resize;
mod claim_status;
mod config;
mod declared_features;
mod default_class;
mod devices;
mod followed;
mod limit_ranger;
mod manifests;
mod matching;
mod namespace_lifecycle;
mod node_restriction;
mod opt_in;
mod options;
mod passes;
mod plugin;
mod pod_certificate;
mod pod_group;
mod pod_resize;
mod pod_security;
mod policy;
mod priority;
mod privileged;
mod quota;
mod request;
mod runtime_class;
mod service_account;
mod signing_request;
mod storage_protection;
mod taint_nodes;
mod toleration_seconds;
mod topology_labels;
mod versions;
mod webhook;

pub(crate) use claim_status::missing_rights as missing_claim_rights;
pub use config::AdmissionConfig;
pub(crate) use devices::admin_access_errors;
pub use node_restriction::admit_token;
pub use options::Options;
pub use passes::Passes;
pub(crate) use plugin::PluginName;
pub use policy::{FollowedMutations, FollowedPolicies};
pub use quota::{Charge, Quotas, Write as QuotaWrite};
pub use request::Write;
pub(crate) use signing_request::set_requester;
pub use toleration_seconds::TolerationSeconds;
pub use webhook::Webhooks;

use std::sync::Arc;
use std::time::Duration;

use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::warnings::Warnings;
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use serde_json::Value;

use crate::audit::{AuditContext, Level};
use crate::cache::{ApiObject, Reader};
use crate::request::User;

pub use crate::compat::admission::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Create,
    Update,
    Delete,
    Connect,
}

/// The request as admission sees it.
pub struct AdmissionContext<'a> {
    pub operation: Operation,
    /// As addressed by the client; the object is in the form of `kind.working()`.
    pub kind: &'a Kind,
    pub subresource: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
    pub user: &'a User,
    pub dry_run: bool,
    pub options: Options<'a>,
    pub config: &'a AdmissionConfig,
    pub reader: &'a dyn Reader,
    pub warnings: &'a Warnings,
    pub audit: &'a AuditContext,
}

impl AdmissionContext<'_> {
    fn is(&self, group: &str, plural: &str) -> bool {
        self.kind.is(group, plural)
    }

    /// The making of a pod itself, not of something under it.
    fn creates_pod(&self) -> bool {
        self.operation == Operation::Create && self.subresource.is_empty() && self.is("", "pods")
    }

    fn forbidden(&self, why: &str) -> ApiError {
        ApiError::forbidden(&GroupResource::new(&self.kind.group, &self.kind.plural), self.name, why)
    }

    fn invalid(&self, errors: Vec<FieldError>) -> ApiError {
        ApiError::invalid(&GroupKind::new(&self.kind.group, &self.kind.kind), self.name, errors)
    }

    /// Adds an annotation to the request's audit event, or a line to the log if no event is recorded.
    fn annotate(&self, annotation: &str, value: &str) {
        if self.audit.records(Level::Metadata) {
            return self.audit.annotate(annotation, value);
        }
        let (resource, user) = (&self.kind.plural, &self.user.name);
        tracing::info!(%resource, namespace = self.namespace, name = self.name, %user, annotation, "admission says: {value}");
    }

    /// None only if the object is absent: it might be one that the cache cannot read.
    fn get(
        &self,
        group: &str,
        plural: &str,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Arc<ApiObject>>, ApiError> {
        let Some(kind) = kinds::lookup_resource(group, plural) else { return Ok(None) };
        match self.reader.object(kind, namespace, name) {
            None => self.reader.complete(kind).map(|()| None),
            found => Ok(found),
        }
    }

    /// An error if one of them cannot be read: what it demands is not known.
    fn list(&self, group: &str, plural: &str, namespace: &str) -> Result<Vec<Arc<ApiObject>>, ApiError> {
        let Some(kind) = kinds::lookup_resource(group, plural) else { return Ok(Vec::new()) };
        self.reader.complete(kind)?;
        Ok(self.reader.objects(kind, namespace))
    }

    /// As `get`, for what may have been made moments ago and not have reached the cache.
    async fn wait_for(
        &self,
        (group, plural): (&str, &str),
        namespace: &str,
        name: &str,
        patience: Patience,
    ) -> Result<Option<Arc<ApiObject>>, ApiError> {
        for _ in 1..patience.attempts {
            if let Ok(Some(found)) = self.get(group, plural, namespace, name) {
                return Ok(Some(found));
            }
            tokio::time::sleep(patience.interval).await;
        }
        self.get(group, plural, namespace, name)
    }
}

/// How long a lookup waits for the cache.
struct Patience {
    attempts: u32,
    interval: Duration,
}

/// Runs every plugin that may add something.
pub async fn admit(
    ctx: &AdmissionContext<'_>,
    object: &mut Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let runs = |plugin| ctx.config.is_enabled(plugin);
    if runs(PluginName::NamespaceLifecycle) {
        namespace_lifecycle::admit(ctx).await?;
    }
    if runs(PluginName::LimitRanger) {
        limit_ranger::admit(ctx, object, old)?;
    }
    if runs(PluginName::ServiceAccount) {
        service_account::admit(ctx, object).await?;
    }
    if runs(PluginName::NodeRestriction) {
        node_restriction::admit(ctx, object, old)?;
    }
    if runs(PluginName::TaintNodesByCondition) {
        taint_nodes::admit(ctx, object);
    }
    if runs(PluginName::Priority) {
        priority::admit(ctx, object, old)?;
    }
    if runs(PluginName::DefaultTolerationSeconds) {
        toleration_seconds::admit(ctx, object);
    }
    opt_in::admit(ctx, object, old);
    default_class::admit(ctx, object)?;
    if runs(PluginName::StorageObjectInUseProtection) {
        storage_protection::admit(ctx, object);
    }
    if runs(PluginName::RuntimeClass) {
        runtime_class::admit(ctx, object).await?;
    }
    if runs(PluginName::PodGroupProtection) {
        pod_group::protect(ctx, object);
    }
    devices::admit(ctx, object, old);
    signing_request::admit(ctx, object, old);
    if ctx.kind.group == balsa_machinery::chaos::GROUP {
        chaos::record_author(ctx, object, old);
    }
    if runs(PluginName::PodTopologyLabels) {
        topology_labels::admit(ctx, object)?;
    }
    Ok(())
}

/// Runs every plugin that only looks, on an object that is valid and complete.
pub async fn validate(
    ctx: &AdmissionContext<'_>,
    object: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let runs = |plugin| ctx.config.is_enabled(plugin);
    if ctx.config.refuses_privileged {
        privileged::validate(ctx, object, old)?;
    }
    if runs(PluginName::LimitRanger) {
        limit_ranger::validate(ctx, object, old)?;
    }
    if runs(PluginName::ServiceAccount) {
        service_account::validate(ctx, object).await?;
    }
    if runs(PluginName::PodSecurity) {
        pod_security::validate(ctx, object, old).await?;
    }
    if runs(PluginName::Priority) {
        priority::validate(ctx, object)?;
    }
    if runs(PluginName::PersistentVolumeClaimResize) {
        claim_resize::validate(ctx, object, old)?;
    }
    if runs(PluginName::RuntimeClass) {
        runtime_class::validate(ctx, object).await?;
    }
    if runs(PluginName::CertificateSubjectRestriction) {
        signing_request::restrict_subject(ctx, object)?;
    }
    if runs(PluginName::PodGroupWorkloadExists) {
        pod_group::require_template(ctx, object).await?;
    }
    if runs(PluginName::JobValidation) {
        pod_group::keep_gang_size(ctx, object, old)?;
    }
    if runs(PluginName::NodeDeclaredFeatureValidator) {
        declared_features::validate(ctx, object, old)?;
    }
    if runs(PluginName::PodResizeValidator) {
        pod_resize::validate(ctx, object, old)?;
    }
    pod_certificate::require_fresh(ctx, object, old)?;
    opt_in::validate(ctx, object, old)
}

#[cfg(test)]
pub(crate) mod admission_test;
#[cfg(test)]
mod plugins_test;
