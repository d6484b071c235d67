//! A changed object: read, modify, write, guarded by the revision that was read.
//!
//! The first [`BaseState`] is a guess from the cache. A write that meets a newer state starts over from it; the modification decides
//! whether that is a conflict (it sees the new base).
//! An object that is being deleted and has nothing left to wait for is removed instead of written.

use std::sync::Arc;

use balsa_kinds::kinds::{Part, drop_gated_fields};
use balsa_kinds::meta;
pub use balsa_kinds::meta::nothing_left_to_wait_for;
use balsa_schema::canonicalize;
use balsa_schema::error::ApiError;
use balsa_schema::managed_fields::{self, Manager};
use jiff::Timestamp;
use serde_json::Value;

use super::base::BaseState;
use super::{Api, Target, Writer, check_nesting, parameter_rights};
use crate::admission::{self, AdmissionContext, Charge, Operation, PluginName};
use crate::authz::{check_escalation, check_grants, check_signer};
use crate::cache::{ApiObject, encode};
use crate::metrics::Step;
use crate::storage::{Claims, Guard, StoreError};
use crate::{conversion, limits};

/// Which rules a change follows after the modification.
#[derive(Clone, Copy)]
pub enum Aspect {
    /// The object itself: status stays.
    Object,
    /// The status subresource: all else stays.
    Status,
    /// A subresource that is a part of the object: all else stays.
    Part(&'static Part),
    /// The modification touched exactly what it may (binding, finalize, grace periods).
    Exact,
}

/// Whose managed fields the modification has written already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ownership {
    /// Compare before and after, and give the difference to the writer.
    Track,
    /// Apply has done it, or the write gives no field an owner, as a binding does in stock.
    Done,
}

/// What policies and webhooks get to see.
#[derive(Clone, Copy)]
pub enum Seen<'a> {
    Object,
    /// Another kind, which stands for a part of the object.
    Through(&'a dyn Face),
    /// The body of the request, which has been admitted before.
    Body,
}

/// A kind under which an object is read and written, as its scale.
pub trait Face: Sync {
    fn show(&self, object: &Value) -> Result<Value, ApiError>;
    fn take(&self, shown: &Value, object: &mut Value) -> Result<(), ApiError>;
}

pub struct Change<'a> {
    pub target: &'a Target,
    pub writer: &'a Writer,
    pub aspect: Aspect,
    pub ownership: Ownership,
    pub seen: Seen<'a>,
}

/// A change that has passed all checks.
struct Prepared {
    /// As it is stored.
    new: Value,
    /// What else changes with it: addresses and ports that it takes and gives back, quotas.
    claims: Claims,
    charge: Charge,
}

/// The managed-fields entry that a write goes to.
pub fn manager(target: &Target, writer: &Writer, operation: &str) -> Manager {
    Manager {
        name: writer.manager.clone(),
        operation: operation.to_owned(),
        api_version: target.kind.api_version(),
        subresource: target.subresource.clone(),
        time: meta::format_time(Timestamp::now()),
    }
}

/// Gives the changed fields to the writer, under the names that they have in the version of the request. Both objects are in
/// the working version; `old` is None for a create.
pub(super) fn track(target: &Target, writer: &Writer, new: &mut Value, old: Option<&Value>) {
    let (kind, manager) = (&*target.kind, manager(target, writer, "Update"));
    if kind.is_working_form() {
        return managed_fields::update(kind, old, new, &manager);
    }
    let as_served = |object: &Value| {
        let mut served = object.clone();
        kind.from_hub(&mut served);
        served
    };
    let mut served = as_served(new);
    managed_fields::update(kind, old.map(as_served).as_ref(), &mut served, &manager);
    let metadata = meta::metadata_mut(new);
    metadata.remove("managedFields");
    metadata.extend(meta::metadata_mut(&mut served).remove_entry("managedFields"));
}

impl<'a> Change<'a> {
    /// The usual change: admission sees the object, and the writer owns the fields that differ.
    pub(crate) fn tracked(target: &'a Target, writer: &'a Writer, aspect: Aspect) -> Self {
        Change { target, writer, aspect, ownership: Ownership::Track, seen: Seen::Object }
    }

    /// `modify` gets the present object in its working version, and returns the wanted one in the same.
    pub(crate) async fn commit(
        &self,
        api: &Api,
        modify: impl Fn(&ApiObject, &Value) -> Result<Value, ApiError>,
    ) -> Result<Arc<ApiObject>, ApiError> {
        self.run_as("update", api, modify).await
    }

    /// `verb` is the one that the request was authorized with. Rights on parts of the object are checked with it too.
    pub(crate) async fn run_as(
        &self,
        verb: &str,
        api: &Api,
        modify: impl Fn(&ApiObject, &Value) -> Result<Value, ApiError>,
    ) -> Result<Arc<ApiObject>, ApiError> {
        let mut base = BaseState::guess(api, self.target).await?;
        let warnings = self.writer.warnings.checkpoint();
        for _ in 0..limits::CONFLICT_ATTEMPTS {
            warnings.restore();
            let from = base.object.clone();
            let old = conversion::in_version(&api.cache, &self.target.kind, from.clone()).await?.value();
            let attempt = match modify(&from, &old) {
                Ok(new) => self.prepare(verb, api, &old, new).await,
                Err(error) => Err(error),
            };
            let Prepared { new, claims, charge } = match attempt {
                Ok(prepared) => prepared,
                Err(_) if base.was_outdated(api, self.target).await? => continue,
                Err(error) => return Err(error),
            };
            match self.write(api, &from, [old, new], &claims, &charge).await {
                Ok(object)
                    if object.revision == from.revision && base.was_outdated(api, self.target).await? => {}
                Ok(object) => return conversion::in_version(&api.cache, &self.target.kind, object).await,
                // Someone else was given the same address in the meantime.
                Err(StoreError::ClaimTaken { key }) => api.allocator.taken(&key),
                // Someone else has used up a part of the quota.
                Err(StoreError::Outdated { revision }) => charge.settle(revision),
                Err(StoreError::Conflict { current: Some(current) }) => {
                    base = BaseState::found(self.target, current)?
                }
                Err(error) => return Err(error.into_api(&self.target.group_resource(), &self.target.name)),
            }
        }
        Err(ApiError::modified(&self.target.group_resource(), &self.target.name))
    }

    async fn prepare(
        &self,
        verb: &str,
        api: &Api,
        old: &Value,
        mut new: Value,
    ) -> Result<Prepared, ApiError> {
        let hub = self.target.kind.working();
        let is_from_scratch = ["uid", "creationTimestamp", "generation", "resourceVersion"]
            .iter()
            .any(|member| new["metadata"][member] != old["metadata"][member]);
        // The writer owns what it sent, even if the server undoes it, and nothing that the server or admission adds.
        if self.ownership == Ownership::Track {
            track(self.target, self.writer, &mut new, Some(old));
        }
        self.settle(api, &mut new, old);
        let context = api.admission_context(Operation::Update, self.target, self.writer);
        let admitted = async {
            admission::admit(&context, &mut new, Some(old)).await?;
            self.let_change(api, &context, &mut new, old).await
        };
        let is_mutated = api.step(Step::Admit, &context, admitted).await?;
        if is_mutated {
            managed_fields::replace_if_malformed(&mut new, Some(old));
        }
        // Built-in plugins put back fields that an update of a pod has left out, and then its generation must stay.
        if is_mutated || (hub.is("", "pods") && matches!(self.aspect, Aspect::Object)) {
            self.settle(api, &mut new, old);
        }
        let request = self.target.info("update");
        api.catch_up_for_rbac(self.target, self.writer).await?;
        if is_from_scratch {
            check_grants(&api.authorizer, &self.writer.user, &request, &new, Some(old)).await?;
        } else {
            check_escalation(&api.authorizer, &self.writer.user, &request, &new, Some(old)).await?;
        }
        let mut claims = match self.aspect {
            Aspect::Object => api.allocator.allocate(hub, &mut new, Some(old))?,
            Aspect::Status | Aspect::Part(_) | Aspect::Exact => Claims::default(),
        };
        let mut tolerated = Vec::new();
        let mut errors = match self.aspect {
            Aspect::Object => hub.validate_update(&new, old, &mut tolerated),
            Aspect::Status => hub.validate_status(&new, old, &mut tolerated),
            Aspect::Part(part) => hub.validate_part(part, &new, old),
            Aspect::Exact => Vec::new(),
        };
        if !matches!(self.aspect, Aspect::Exact) {
            errors.extend(meta::deletion_errors(&new, old));
        }
        self.target.kind.refine_errors(&mut errors, &new, Some(old), api.features);
        errors.extend(admission::admin_access_errors(&context, &new, Some(old)).await?);
        errors.extend(api.missing_claim_rights(self.target, self.writer, verb, [&new, old]).await?);
        if !errors.is_empty() {
            return Err(ApiError::invalid(&self.target.group_kind(), &self.target.name, errors));
        }
        match self.aspect {
            Aspect::Object => {
                parameter_rights::check(api, self.target, &self.writer.user, &new, Some(old)).await?;
                tolerated.extend(hub.object_warnings(&new, Some(old)));
            }
            Aspect::Status => tolerated.extend(hub.status_warnings(&new)),
            Aspect::Part(_) | Aspect::Exact => {}
        }
        tolerated.iter().for_each(|text| self.writer.warnings.add(text));
        admission::validate(&context, &new, Some(old)).await?;
        api.require_further_rights(&context, &new, Some(old)).await?;
        let decides = match self.target.subresource.as_str() {
            "approval" => PluginName::CertificateApproval,
            _ => PluginName::CertificateSigning,
        };
        if api.admission.is_enabled(decides) {
            check_signer(&api.authorizer, &self.writer.user, &request, &new, old).await?;
        }
        match self.seen {
            Seen::Object => api.judge(&context, Some(&new), Some(old)).await?,
            Seen::Through(face) => {
                api.judge(&context, Some(&face.show(&new)?), Some(&face.show(old)?)).await?;
            }
            Seen::Body => {}
        }
        canonicalize(hub, &mut new);
        managed_fields::keep_times_if_unchanged(&mut new, old);
        check_nesting(&new)?;
        let charge = api.charge(self.target, self.writer, &new, Some(old)).await?;
        claims.renew.clone_from(&charge.renewals);
        let new = conversion::stored(&api.cache, &self.target.kind, new).await?;
        Ok(Prepared { new, claims, charge })
    }

    /// Takes back what this sort of change may not touch.
    fn settle(&self, api: &Api, new: &mut Value, old: &Value) {
        let hub = self.target.kind.working();
        if !matches!(self.aspect, Aspect::Exact) {
            meta::complete_system_fields(new, old);
            meta::drop_repeated_owners(new, &self.writer.warnings);
        }
        // Upstream counts the generation of a slice before it drops fields.
        if matches!(self.aspect, Aspect::Object) && hub.is("resource.k8s.io", "resourceslices") {
            hub.prepare_update(new, old);
            return drop_gated_fields(hub, api.features, new, Some(old), &self.writer.warnings);
        }
        drop_gated_fields(hub, api.features, new, Some(old), &self.writer.warnings);
        match self.aspect {
            Aspect::Object => hub.prepare_update(new, old),
            Aspect::Status => {
                hub.prepare_status(new, old);
                hub.stamp_status(new, old, Timestamp::now());
            }
            Aspect::Part(part) => hub.prepare_part(part, new, old, Timestamp::now()),
            Aspect::Exact => {}
        }
    }

    async fn let_change(
        &self,
        api: &Api,
        context: &AdmissionContext<'_>,
        new: &mut Value,
        old: &Value,
    ) -> Result<bool, ApiError> {
        match self.seen {
            Seen::Object => api.let_change(context, Some(new), Some(old)).await,
            Seen::Through(face) => {
                let (mut shown, former) = (face.show(new)?, face.show(old)?);
                let is_changed = api.let_change(context, Some(&mut shown), Some(&former)).await?;
                if is_changed {
                    face.take(&shown, new)?;
                }
                Ok(is_changed)
            }
            Seen::Body => Ok(false),
        }
    }

    async fn write(
        &self,
        api: &Api,
        base: &Arc<ApiObject>,
        [old, new]: [Value; 2],
        claims: &Claims,
        charge: &Charge,
    ) -> Result<Arc<ApiObject>, StoreError> {
        let hub = self.target.kind.stored();
        let bytes = encode::stored(&new);
        let prefix = self.target.kind.prefix().unwrap_or_default();
        let key = api.store.key(prefix, &self.target.namespace, &self.target.name);
        // A write that changes nothing still renews an old encoding or key: storage migration relies on that.
        let is_same =
            base.is_stored_as(&bytes) && !base.has_stale_encoding && !nothing_left_to_wait_for(&new);
        if is_same && (self.writer.dry_run || !api.store.is_stale(&key).await?) {
            return Ok(base.clone());
        }
        let decoded = |revision| {
            ApiObject::with_value(hub, &new, bytes.clone(), revision)
                .map_err(|error| StoreError::Other(error.to_string()))
        };
        if self.writer.dry_run {
            return decoded(base.revision).map(Arc::new);
        }
        let guard = Guard { key: &key, revision: base.revision };
        if nothing_left_to_wait_for(&new) {
            let revision = api.store.delete(&guard, &api.allocator.release(hub, &old)).await?;
            return decoded(revision).map(Arc::new);
        }
        let expires = self.target.kind.traits.ttl_seconds.is_some();
        let mut written = decoded(0)?;
        // Now they are still in the processor's caches, and the next request can reuse their memory.
        drop((old, new));
        api.cache.expect(hub, &written);
        written.revision = api.store.update(&guard, bytes, expires, claims).await?;
        charge.settle(written.revision);
        Ok(Arc::new(written))
    }
}
