//! Decides whether a request may go on. REST asks once per request and gRPC once per message, through the same functions.
//!
//! Order: authentication, the first audit event, impersonation, withdrawn credentials, authorization.

use std::net::IpAddr;
use std::sync::Arc;

use balsa_base::flags::kubernetes::Gate;
use balsa_schema::error::{ApiError, StatusDetails};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use rustls::pki_types::CertificateDer;

use super::extension::Extension;
use super::{audited, origin};
use crate::audit::{Arrival, AuditContext};
use crate::authn;
use crate::limits;
use crate::pipeline::Api;
use crate::request::{ANONYMOUS, GROUP_MASTERS, RequestInfo, User};

pub(super) const STARTING: &str = "the API server has not loaded its state from the store yet; try again";

/// What the decision needs besides the request.
#[derive(Clone, Default)]
pub(crate) struct Access {
    pub peer: PeerCertificates,
    pub address: Option<IpAddr>,
    pub extension: Option<Arc<dyn Extension>>,
}

impl Access {
    /// Returns the caller. A failure is audited here, because the request gets no further.
    pub async fn authenticate(
        &self,
        api: &Api,
        headers: &HeaderMap,
        info: &RequestInfo,
        arrival: Option<&Arc<Arrival>>,
    ) -> Result<User, ApiError> {
        let error =
            match api.authenticator.authenticate_from(self.address, &self.peer, headers, &info.path).await {
                Ok(caller) => return Ok(caller),
                Err(error) => error,
            };
        if let Some(arrival) = arrival {
            Box::pin(audited::failed_authentication(&api.auditor, info, arrival, headers, &self.peer)).await;
        }
        // Tokens are checked against cached accounts and Secrets.
        let is_undecided = headers.contains_key(AUTHORIZATION) && !api.cache.is_filled();
        Err(if is_undecided { starting() } else { error })
    }

    /// Returns the user that the request acts as.
    pub async fn authorize(
        &self,
        api: &Api,
        caller: User,
        headers: &HeaderMap,
        info: &RequestInfo,
        audit: Option<&AuditContext>,
    ) -> Result<User, ApiError> {
        if !api.cache.is_filled() {
            Box::pin(wait_until_decidable(api, &caller, info)).await?;
        }
        // Read first: the cache may fill between a refusal and this look at it.
        let knows_roles = api.cache.is_filled();
        let refusal = |error: ApiError| if error.code() == 403 && !knows_roles { starting() } else { error };
        let (mut user, mut impersonator) = (caller, String::new());
        if authn::is_impersonation(headers) {
            self.check_withdrawn(&user)?;
            impersonator.clone_from(&user.name);
            user = Box::pin(impersonate(api, user, headers, info, audit)).await.map_err(refusal)?;
        }
        self.check_withdrawn(&user)?;
        api.authorizer.require_noted(&user, info, audit).await.map_err(refusal)?;
        if let Some(faults) = self.extension.as_ref().and_then(|extension| extension.client_faults()) {
            Box::pin(crate::client_faults::before(faults, &user, info)).await?;
        }
        origin::note(&user, &impersonator, headers, info);
        Ok(user)
    }

    fn check_withdrawn(&self, user: &User) -> Result<(), ApiError> {
        self.extension.as_ref().map_or(Ok(()), |extension| extension.admit(user))
    }
}

/// Without the cache, admission would skip webhooks and quotas, and take every namespace for absent.
async fn wait_until_decidable(api: &Api, caller: &User, info: &RequestInfo) -> Result<(), ApiError> {
    let is_read = matches!(info.verb.as_str(), "get" | "list" | "watch");
    let is_renewal = info.api_group == "coordination.k8s.io"
        && info.resource == "leases"
        && matches!(info.verb.as_str(), "get" | "update");
    if !info.is_resource_request
        || (is_read && caller.in_group(GROUP_MASTERS))
        || (is_renewal && api.cache.has_only_early_kinds())
    {
        return Ok(());
    }
    if is_renewal || caller.name == ANONYMOUS {
        return Err(starting());
    }
    let patience = if info.verb == "watch" { limits::STARTING_WATCH_WAIT } else { limits::FRESHNESS_TIMEOUT };
    let filled = api.draining.run_until_cancelled(api.cache.wait_filled());
    tokio::time::timeout(patience, filled).await.ok().flatten().ok_or_else(starting)
}

async fn impersonate(
    api: &Api,
    caller: User,
    headers: &HeaderMap,
    info: &RequestInfo,
    audit: Option<&AuditContext>,
) -> Result<User, ApiError> {
    let (user, constraint) = if api.features.is_on(Gate::ConstrainedImpersonation) {
        let metrics = &api.metrics.impersonation;
        authn::impersonate_for(&api.authorizer, metrics, caller, headers, info).await?
    } else {
        (authn::impersonate(&api.authorizer, caller, headers).await?, None)
    };
    if let Some(audit) = audit {
        audit.impersonates_under(&user, constraint);
    }
    Ok(user)
}

/// Replaces a refusal, a 404 or a partial list that only means that the server has not read the store yet.
pub(crate) fn starting() -> ApiError {
    let details = StatusDetails { retry_after_seconds: Some(1), ..StatusDetails::default() };
    ApiError::new(503, "ServiceUnavailable", STARTING, Some(details))
}

/// The certificates that a connection's client presented, its own first.
pub type PeerCertificates = Arc<[CertificateDer<'static>]>;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::resource::served_kind;
    use crate::without_store;

    #[tokio::test]
    async fn a_large_cluster_renews_leases_while_its_cache_fills_and_admits_nothing_else() {
        let directory = tempfile::tempdir().unwrap();
        let api = without_store::api_on(directory.path(), (crate::storage::fake::FakeEtcd::start().await)());
        let take = (0..limits::FILL_PAGE_KEYS)
            .map(|number| (format!("/registry/other/{number}"), "".into()))
            .collect();
        let binding = r#"{"kind":"ClusterRoleBinding","metadata":{"name":"a"},"roleRef":{"kind":"ClusterRole","name":"a"},"subjects":[{"kind":"User","name":"a"}]}"#;
        let role = r#"{"kind":"ClusterRole","metadata":{"name":"a"},"rules":[{"apiGroups":["*"],"resources":["*"],"verbs":["*"]}]}"#;
        api.store
            .create("/registry/clusterrolebindings/a", binding.into(), false, &Default::default())
            .await
            .unwrap();
        api.store
            .create(
                "/registry/clusterroles/a",
                role.into(),
                false,
                &crate::storage::Claims { take, ..Default::default() },
            )
            .await
            .unwrap();
        api.cache.load_early(&api.store).await.unwrap();
        tokio::time::pause();
        let (user, lease) = (
            |name: &str| User { name: name.to_owned(), ..User::default() },
            "/apis/coordination.k8s.io/v1/namespaces/a/leases/a",
        );
        for (user, method, path, code) in [
            (user("a"), "PUT", lease, 200),
            (user("b"), "PUT", lease, 503),
            (user("a"), "DELETE", lease, 503),
            (user("a"), "GET", "/api/v1/namespaces/a/secrets/a", 503),
            (User::apiserver(), "POST", "/api/v1/namespaces/a/pods", 503),
        ] {
            let decided = Access::default()
                .authorize(&api, user, &HeaderMap::new(), &RequestInfo::parse(method, path, ""), None)
                .await;
            assert_eq!(decided.map_or_else(|error| error.code(), |_| 200), code, "{method} {path}");
        }
        let parameter = crate::cache::core_object(&api.cache, "configmaps", "a", "a");
        assert_eq!(parameter.unwrap_err().code(), 503);
    }

    #[tokio::test]
    async fn what_is_not_loaded_yet_is_neither_absent_nor_refused() {
        let directory = tempfile::tempdir().expect("a directory");
        let (api, access) = (without_store::api(directory.path()), Access::default());
        let info = RequestInfo::parse("GET", "/apis/example.com/v1/widgets/w", "");
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, "Bearer of-an-account".parse().expect("a value"));
        let errors = [
            access.authenticate(&api, &headers, &info, None).await.err(),
            access.authorize(&api, User::anonymous(), &headers, &info, None).await.err(),
            served_kind(&api, &info).err(),
        ];
        assert_eq!(errors.map(|error| error.map(|error| error.code())), [Some(503); 3]);
        api.set_bootstrapped();
        assert_eq!(served_kind(&api, &info).err().map(|error| error.code()), Some(404));
    }
}
