//! Admits, validates and stores a written object of any kind.
//!
//! decode (`body`) → default → managed fields → to stored version → prepare → admit → claims → validate →
//! canonical form → encode → one Txn. The steps of a new object are in [`new_object`], those of a changed one in [`change`];
//! the verbs supply the object and the guard.

mod admit;
pub mod base;
pub mod body;
pub mod change;
pub mod new_object;
mod parameter_rights;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use balsa_base::flags::kubernetes::Features;
use balsa_kinds::kinds::Kind;
use balsa_kinds::warnings::Warnings;
use balsa_schema::error::{ApiError, GroupKind, GroupResource};
use balsa_schema::measure;
use serde_json::Value;

use crate::admission::{
    AdmissionConfig, Charge, FollowedMutations, FollowedPolicies, Options, PluginName, QuotaWrite, Quotas,
    Webhooks,
};
use crate::audit::{AuditContext, Auditor};
use crate::authn::Authenticator;
use crate::authz::Authorizer;
use crate::cache::{ApiObject, Cache, Reader};
use crate::flowcontrol::FlowControl;
use crate::outbound::AggregationConfig;
use crate::outbound::kubelets::Kubelets;
use crate::request::{GROUP_MASTERS, RequestInfo, User};
use crate::scrape::Metrics;
use crate::storage::Store;
use crate::trace::Tracer;
use crate::{limits, registry};

pub use crate::compat::pipeline::*;

/// Everything a request needs; one per server.
pub struct Api {
    pub store: Store,
    pub cache: Cache,
    /// What is served now.
    pub registry: registry::Current,
    pub features: Features,
    pub authenticator: Authenticator,
    pub authorizer: Authorizer,
    pub allocator: crate::alloc::Allocator,
    pub admission: AdmissionConfig,
    pub mutations: FollowedMutations,
    pub policies: FollowedPolicies,
    pub webhooks: Webhooks,
    pub quotas: Quotas,
    pub kubelets: Kubelets,
    /// What waits when more is asked than is served at a time.
    pub flow: FlowControl,
    pub metrics: Metrics,
    /// None unless requests are traced.
    pub tracer: Option<Tracer>,
    pub aggregation: AggregationConfig,
    pub auditor: Auditor,
    pub timing: crate::timing::Timing,
    /// Cancelled at the signal to end. Requests are still served for a while, but `/readyz` fails.
    pub draining: tokio_util::sync::CancellationToken,
    /// The first objects exist; from then on the server is ready.
    pub bootstrapped: AtomicBool,
}

pub type SharedApi = Arc<Api>;

/// Waits until `cache` has everything that `store` has now, and returns that revision.
pub(crate) async fn catch_up(cache: &Cache, store: &Store, target: &Target) -> Result<u64, ApiError> {
    let seen = cache.revision();
    let current =
        store.current_revision().await.map_err(|error| error.into_api(&target.group_resource(), ""))?;
    cache.follow(seen, current).await?;
    Ok(current)
}

/// What a verb acts on.
#[derive(Clone)]
pub struct Target {
    pub kind: Arc<Kind>,
    /// Empty for cluster-scoped kinds, and for all namespaces.
    pub namespace: String,
    pub name: String,
    pub subresource: String,
}

impl Target {
    pub fn from_info(kind: Arc<Kind>, info: &RequestInfo) -> Target {
        Target {
            namespace: if kind.namespaced { info.namespace.clone() } else { String::new() },
            name: info.name.clone(),
            subresource: info.subresource.clone(),
            kind,
        }
    }

    /// The request in the words of RBAC.
    pub fn info(&self, verb: &str) -> RequestInfo {
        RequestInfo {
            is_resource_request: true,
            verb: verb.to_owned(),
            api_group: self.kind.group.to_string(),
            api_version: self.kind.version.to_string(),
            resource: self.kind.plural.to_string(),
            subresource: self.subresource.clone(),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
            ..RequestInfo::default()
        }
    }

    /// Another object of the same resource.
    pub fn named(&self, namespace: &str, name: &str) -> Target {
        Target { namespace: namespace.to_owned(), name: name.to_owned(), ..self.clone() }
    }

    pub fn group_resource(&self) -> GroupResource {
        GroupResource::new(&self.kind.group, &self.kind.plural)
    }

    pub fn group_kind(&self) -> GroupKind {
        GroupKind::new(&self.kind.group, &self.kind.kind)
    }

    pub fn not_found(&self) -> ApiError {
        ApiError::not_found(&self.group_resource(), &self.name)
    }

    /// Whether the error says that this very object is absent. Admission can answer 404 for other reasons.
    pub(crate) fn is_absent(&self, error: &ApiError) -> bool {
        error.is_not_found() && error.to_string() == self.not_found().to_string()
    }

    pub fn conflict(&self, why: &str) -> ApiError {
        ApiError::conflict(&self.group_resource(), &self.name, why)
    }

    /// The storage prefix; reviews and the like have none and know no such verb.
    pub fn prefix(&self) -> Result<&str, ApiError> {
        self.kind.prefix().ok_or_else(ApiError::method_not_allowed)
    }

    pub fn key(&self, store: &Store) -> Result<String, ApiError> {
        Ok(store.key(self.prefix()?, &self.namespace, &self.name))
    }
}

/// Who writes, and how.
#[derive(Clone)]
pub struct Writer {
    pub user: User,
    /// As in managedFields: `fieldManager`, or the product name of the user agent.
    pub manager: String,
    /// The client named the manager itself.
    pub is_named: bool,
    /// `fieldValidation`, if it was sent.
    pub validation: &'static str,
    pub dry_run: bool,
    pub warnings: Warnings,
    pub audit: AuditContext,
    /// The server itself.
    pub is_own: bool,
}

impl Writer {
    pub fn apiserver() -> Writer {
        Writer {
            user: User::apiserver(),
            manager: "balsa-apiserver".into(),
            is_named: false,
            validation: "",
            dry_run: false,
            warnings: Warnings::default(),
            audit: AuditContext::default(),
            is_own: true,
        }
    }

    fn options(&self) -> Options<'_> {
        if self.is_own {
            return Options::Own;
        }
        let manager = if self.is_named { self.manager.as_str() } else { "" };
        Options::Write { manager, validation: self.validation }
    }
}

/// The outcome of a write.
#[doc(hidden)]
pub struct WriteOutcome {
    pub object: Arc<ApiObject>,
    pub created: bool,
}

impl Api {
    pub fn is_bootstrapped(&self) -> bool {
        self.bootstrapped.load(Ordering::Acquire)
    }

    pub fn set_bootstrapped(&self) {
        self.bootstrapped.store(true, Ordering::Release);
    }

    /// Room in the quotas of the namespace for a write.
    pub async fn charge(
        &self,
        target: &Target,
        writer: &Writer,
        new: &Value,
        old: Option<&Value>,
    ) -> Result<Charge, ApiError> {
        if !self.admission.is_enabled(PluginName::ResourceQuota) {
            return Ok(Charge::default());
        }
        let write = QuotaWrite {
            kind: &target.kind,
            subresource: &target.subresource,
            namespace: &target.namespace,
            name: &target.name,
            new,
            old,
            dry_run: writer.dry_run,
        };
        self.quotas.require_cover(&self.admission, &write).await?;
        self.quotas.charge(&write).await
    }

    /// The object as the store has it now (linearizable).
    pub(crate) async fn read_object(&self, target: &Target) -> Result<Arc<ApiObject>, ApiError> {
        self.find_object(target).await?.ok_or_else(|| target.not_found())
    }

    pub(crate) async fn find_object(&self, target: &Target) -> Result<Option<Arc<ApiObject>>, ApiError> {
        let key = target.key(&self.store)?;
        let found =
            self.store.get(&key).await.map_err(|e| e.into_api(&target.group_resource(), &target.name))?;
        let Some(stored) = found else { return Ok(None) };
        // The cache has mostly parsed these very bytes already.
        match self.cached(target) {
            Some(cached) if cached.revision == stored.revision && cached.is_stored_as(&stored.bytes) => {
                Ok(Some(cached))
            }
            _ => decode_stored(target, stored.bytes, stored.revision).map(Some),
        }
    }

    /// The object as the cache has it, or else the store: possibly older than the store's, never newer.
    pub(crate) async fn guess_object(&self, target: &Target) -> Result<Option<Arc<ApiObject>>, ApiError> {
        match self.cached(target) {
            Some(object) => Ok(Some(object)),
            None => self.find_object(target).await,
        }
    }

    /// Waits until the cache has everything that the main store has now, and returns that revision.
    pub(crate) async fn catch_up(&self, target: &Target) -> Result<u64, ApiError> {
        catch_up(&self.cache, &self.store, target).await
    }

    /// The escalation check reads the cache, and a client often binds a role right after it has created it.
    async fn catch_up_for_rbac(&self, target: &Target, writer: &Writer) -> Result<(), ApiError> {
        if target.kind.group == "rbac.authorization.k8s.io" && !writer.user.in_group(GROUP_MASTERS) {
            self.catch_up(target).await?;
        }
        Ok(())
    }

    fn cached(&self, target: &Target) -> Option<Arc<ApiObject>> {
        self.cache.object(&target.kind, &target.namespace, &target.name)
    }
}

/// What is stored can be read again: the decoder goes no deeper.
fn check_nesting(object: &Value) -> Result<(), ApiError> {
    if measure::depth(object) <= limits::NESTING {
        return Ok(());
    }
    Err(ApiError::bad_request(format!("the object cannot be stored: {}", measure::TOO_DEEP)))
}

pub(crate) fn decode_stored(
    target: &Target,
    bytes: bytes::Bytes,
    revision: u64,
) -> Result<Arc<ApiObject>, ApiError> {
    ApiObject::decode(target.kind.stored(), bytes, revision)
        .map(Arc::new)
        .map_err(|error| ApiError::internal(format!("{}: {error}", target.name)))
}
