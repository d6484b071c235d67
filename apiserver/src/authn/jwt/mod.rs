//! Tokens of OpenID Connect issuers: who a JSON Web Token says somebody is, by an AuthenticationConfiguration or `--oidc-*`.
//!
//! A token is only looked at by the authenticator of its issuer. Its claims are checked before its signature, so that an
//! old token makes nobody ask for keys.
//! Source: k8s.io/apiserver `plugin/pkg/authenticator/token/oidc` (behaviour and texts).

mod claims;
mod config;
mod distributed;
mod file;
mod issuer;
mod mapping;
pub(super) mod metrics;

#[cfg(test)]
mod jwt_test;

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

pub use self::config::{JwtConfig, Surroundings};
pub use self::file::{
    AnonymousConfig, AuthenticationFile, ClaimRuleSection, IssuerSection, JwtSection, MappingsSection,
    SourceSection,
};
pub use self::issuer::ALGORITHMS;

use self::claims::Claims;
use self::distributed::DistributedClaims;
use self::issuer::Issuer;
use self::mapping::Mapping;
use crate::request::User;

/// One entry of `jwt`.
pub struct JwtAuthenticator {
    issuer: Arc<Issuer>,
    audiences: Vec<String>,
    mapping: Mapping,
    /// Where groups come from that the token only points to.
    distributed: Option<DistributedClaims>,
}

impl JwtAuthenticator {
    /// Starts to ask the issuer for its keys; that ends with the authenticator.
    pub fn start(config: JwtConfig) -> JwtAuthenticator {
        let JwtConfig { issuer, audiences, mapping } = config;
        let distributed =
            mapping.groups_claim().map(|claim| DistributedClaims::new(claim.to_owned(), &issuer));
        JwtAuthenticator { issuer: Issuer::start(issuer), audiences, mapping, distributed }
    }

    /// Why tokens cannot be checked yet.
    pub fn health(&self) -> Result<(), String> {
        self.issuer.health()
    }

    /// None: the token is somebody else's.
    pub async fn authenticate(&self, token: &str) -> Option<Result<User, String>> {
        let claims = Claims::untrusted(token).ok().filter(|claims| claims.issuer() == self.issuer.url())?;
        Some(self.verified(token, claims).await.map_err(|why| format!("oidc: {why}")))
    }

    async fn verified(&self, token: &str, claims: Claims) -> Result<User, String> {
        claims
            .check(&self.audiences, Timestamp::now())
            .map_err(|why| format!("verify token: oidc: {why}"))?;
        self.issuer.verify(token).await.map_err(|why| format!("verify token: {why}"))?;
        let mut claims = claims.into_value();
        if let Some(distributed) = &self.distributed {
            distributed
                .expand(&mut claims, &self.audiences)
                .await
                .map_err(|why| format!("could not expand distributed claims: {why}"))?;
        }
        self.mapping.user_of(claims)
    }
}

/// The payload of a token.
type Payload = serde_json::Map<String, Value>;
