//! Authenticates requests by client certificate, token or proxy header.
//!
//! In: the certificates of the TLS peer and the request's headers. Out: a [`User`], or the stock 401.
//! Order, as in stock: what a proxy in front says wins; then a certificate that verifies; else a bearer token, which those who know tokens are asked about in
//! the order of [`Authenticator::identify`]; else anonymous. A credential that is presented but not good is a 401, never
//! anonymous. Impersonation comes after authentication, since it is a question of rights ([`impersonate`]).
//!
//! Only tokens that nobody in this process knows are waited for: issuers of OpenID Connect and webhooks.

#[cfg(test)]
mod authn_test;
mod bootstrap_token;
mod flags;
mod follow;
mod impersonate;
mod issuer;
mod jwt;
mod keys;
mod oidc_flags;
mod request_header;
mod review;
mod secret_token;
mod token;
mod token_file;
mod token_request;
pub(crate) mod token_use;
mod webhook;
mod websocket_token;
mod x509;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use balsa_schema::error::ApiError;
use http::HeaderMap;
use http::header::AUTHORIZATION;
use jiff::Timestamp;
use rustls::pki_types::CertificateDer;

use self::jwt::{AnonymousConfig, JwtAuthenticator};
use self::request_header::RequestHeaderAuthenticator;
use self::token::TokenVerifier;
use self::token_file::StaticTokens;
use self::token_use::UsedSecrets;
use self::webhook::TokenWebhook;
use self::x509::CertificateVerifier;
use crate::cache::Reader;
use crate::request::{GROUP_AUTHENTICATED, GROUP_UNAUTHENTICATED, User};

pub use self::flags::{AuthnArgs, AuthnConfig, Identities};
pub use self::follow::AuthnFiles;
pub(crate) use self::impersonate::impersonate_for;
pub use self::impersonate::{impersonate, is_impersonation};
pub use self::issuer::JWKS_CONTENT_TYPE;
pub use self::keys::{KeyError, TokenKeys};
pub use self::request_header::RequestHeaders;
pub use self::token_request::id_of;
pub use self::websocket_token::forget_token;
pub use self::x509::{CaError, request_client_certificate};
pub use crate::compat::authn::*;

/// The extra field that tells credentials of one user apart.
const CREDENTIAL_ID: &str = "authentication.kubernetes.io/credential-id";

/// Cheap to clone.
#[derive(Clone)]
pub struct Authenticator {
    inner: Arc<Inner>,
}

/// What comes from files is replaced when they change.
struct Inner {
    client_ca_pem: ArcSwap<String>,
    proxies: Option<RequestHeaderAuthenticator>,
    certificates: ArcSwap<CertificateVerifier>,
    ca_names: Arc<x509::CaNames>,
    static_tokens: ArcSwapOption<StaticTokens>,
    tokens: TokenVerifier,
    used_secrets: UsedSecrets,
    longest_token_life: Option<Duration>,
    jwks_uri: Option<String>,
    bootstrap_tokens: bool,
    issuers: Arc<ArcSwap<Vec<JwtAuthenticator>>>,
    webhook: Option<TokenWebhook>,
    anonymous: AnonymousConfig,
}

/// The user of a token, and which of the asked audiences it is for.
#[derive(Clone, Debug, PartialEq)]
pub struct Identity {
    pub user: User,
    pub audiences: Vec<String>,
}

impl Authenticator {
    pub fn new(config: AuthnConfig, reader: Arc<dyn Reader>) -> Result<Self, CaError> {
        let AuthnConfig { client_ca_pem, token_keys, issuers, api_audiences, anonymous, .. } = config;
        let api_audiences = if api_audiences.is_empty() { issuers.clone() } else { api_audiences };
        let inner = Inner {
            ca_names: Arc::default(),
            proxies: config.request_headers.map(RequestHeaderAuthenticator::new).transpose()?,
            certificates: ArcSwap::from_pointee(CertificateVerifier::new(&client_ca_pem)?),
            client_ca_pem: ArcSwap::from_pointee(client_ca_pem),
            static_tokens: ArcSwapOption::new(config.static_tokens.map(Arc::new)),
            tokens: TokenVerifier { keys: ArcSwap::from_pointee(token_keys), issuers, api_audiences, reader },
            used_secrets: UsedSecrets::default(),
            longest_token_life: config.longest_token_life,
            jwks_uri: config.jwks_uri,
            bootstrap_tokens: config.bootstrap_tokens,
            issuers: Arc::new(ArcSwap::from_pointee(
                config.jwt.into_iter().map(JwtAuthenticator::start).collect(),
            )),
            webhook: config.webhook,
            anonymous,
        };
        let authenticator = Self { inner: Arc::new(inner) };
        authenticator.update_ca_names();
        Ok(authenticator)
    }

    pub(crate) fn register_metrics(
        &self,
        registry: &mut prometheus_client::registry::Registry,
        server_id: &str,
    ) {
        let issuers = self.inner.issuers.clone();
        registry
            .register_collector(Box::new(jwt::metrics::KeyMetrics { server_id: server_id.into(), issuers }));
    }

    fn update_ca_names(&self) {
        self.inner
            .ca_names
            .set(&self.inner.certificates.load(), self.inner.proxies.as_ref().map(|it| &it.proxies));
    }

    /// Like [`request_client_certificate`], and names the current CAs.
    pub(crate) fn tls_verifier(&self) -> Arc<dyn rustls::server::danger::ClientCertVerifier> {
        x509::request_with_names(self.inner.ca_names.clone())
    }

    /// The certificates that client certificates must end in now.
    pub fn client_ca_pem(&self) -> Arc<String> {
        self.inner.client_ca_pem.load_full()
    }

    pub(crate) fn used_secrets(&self) -> &UsedSecrets {
        &self.inner.used_secrets
    }

    /// `peer` is the chain of the TLS client, its own certificate first; empty if it sent none.
    pub async fn authenticate(
        &self,
        peer: &[CertificateDer<'static>],
        headers: &HeaderMap,
        path: &str,
    ) -> Result<User, ApiError> {
        self.authenticate_from(None, peer, headers, path).await
    }

    /// The tokens from one `address` cannot take all connections to the token webhook.
    pub(crate) async fn authenticate_from(
        &self,
        address: Option<IpAddr>,
        peer: &[CertificateDer<'static>],
        headers: &HeaderMap,
        path: &str,
    ) -> Result<User, ApiError> {
        if let Some(proxies) = &self.inner.proxies
            && let Some(user) = proxies.user_of(peer, headers)?
        {
            return Ok(user);
        }
        if let Some(user) = self.inner.certificates.load().user_of(peer) {
            return Ok(user);
        }
        if let Some(token) = bearer_token(headers)? {
            return self.user_of(token, address).await;
        }
        if let Some(token) = websocket_token::of(headers) {
            return self.user_of(&token, address).await;
        }
        if peer.is_empty() && !websocket_token::is_offered(headers) && self.inner.anonymous.admits(path) {
            return Ok(User::anonymous());
        }
        Err(ApiError::unauthorized())
    }

    async fn user_of(&self, token: &str, address: Option<IpAddr>) -> Result<User, ApiError> {
        let identity = self.identify(token, &self.inner.tokens.api_audiences, address).await;
        identity.map(|identity| identity.user).map_err(|why| {
            tracing::debug!(why, "a token is refused");
            ApiError::unauthorized()
        })
    }

    /// Whose token it is, if it is for one of the audiences; the error is for people.
    async fn identify(
        &self,
        token: &str,
        audiences: &[String],
        address: Option<IpAddr>,
    ) -> Result<Identity, String> {
        let inner = &self.inner;
        if let Some(tokens) = inner.static_tokens.load().as_deref()
            && let Some(user) = tokens.user_of(token)
            && let Some(identity) = self.for_this_server(user, audiences)
        {
            return Ok(identity);
        }
        if let Some(identity) = inner.tokens.authenticate_for(token, audiences) {
            return Ok(identity);
        }
        if let Some(user) = secret_token::user_of(&inner.tokens, &inner.used_secrets, token)?
            && let Some(identity) = self.for_this_server(user, audiences)
        {
            return Ok(identity);
        }
        if inner.bootstrap_tokens
            && let Some(user) =
                bootstrap_token::user_of(inner.tokens.reader.as_ref(), token, Timestamp::now())
            && let Some(identity) = self.for_this_server(user, audiences)
        {
            return Ok(identity);
        }
        Box::pin(self.identify_elsewhere(token, audiences, address)).await
    }

    async fn identify_elsewhere(
        &self,
        token: &str,
        audiences: &[String],
        address: Option<IpAddr>,
    ) -> Result<Identity, String> {
        let mut errors = Vec::new();
        for issuer in self.inner.issuers.load_full().iter() {
            match issuer.authenticate(token).await {
                None => {}
                Some(Ok(mut user)) => {
                    add_authenticated(&mut user.groups);
                    match self.for_this_server(user, audiences) {
                        Some(identity) => return Ok(identity),
                        None => break,
                    }
                }
                Some(Err(why)) => {
                    errors.push(why);
                    break;
                }
            }
        }
        if let Some(webhook) = &self.inner.webhook {
            match webhook.authenticate(token, audiences, &self.inner.tokens.api_audiences, address).await {
                Ok(Some(identity)) => return Ok(identity),
                Ok(None) => {}
                Err(why) => errors.push(why),
            }
        }
        Err(match &errors[..] {
            [] => "invalid bearer token".to_owned(),
            [one] => one.clone(),
            many => format!("[{}]", many.join(", ")),
        })
    }

    /// Of tokens that name no audience of this server, since they are meant for it.
    fn for_this_server(&self, user: User, audiences: &[String]) -> Option<Identity> {
        let own = &self.inner.tokens.api_audiences;
        let audiences: Vec<String> = audiences.iter().filter(|asked| own.contains(asked)).cloned().collect();
        (!audiences.is_empty()).then_some(Identity { user, audiences })
    }
}

impl AnonymousConfig {
    fn admits(&self, path: &str) -> bool {
        let conditions = &self.conditions;
        self.enabled && (conditions.is_empty() || conditions.iter().any(|condition| condition.path == path))
    }
}

/// A token that is not UTF-8 is a 401: it must not pass for no token at all.
fn bearer_token(headers: &HeaderMap) -> Result<Option<&str>, ApiError> {
    let value = headers.get(AUTHORIZATION).map_or(&b""[..], |value| value.as_bytes().trim_ascii());
    match value.split_at_checked("bearer ".len()) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case(b"bearer ") => {
            std::str::from_utf8(token.trim_ascii()).map(Some).map_err(|_| ApiError::unauthorized())
        }
        _ => Ok(None),
    }
}

/// Everybody who proved an identity is in `system:authenticated`.
fn add_authenticated(groups: &mut Vec<String>) {
    if !groups.iter().any(|group| group == GROUP_AUTHENTICATED || group == GROUP_UNAUTHENTICATED) {
        groups.push(GROUP_AUTHENTICATED.to_owned());
    }
}
