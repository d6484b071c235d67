//! Distributed claims: a token may say where the groups of its user are found instead of naming them.
//!
//! Source: OpenID Connect Core 1.0, section 5.6.2; k8s.io/apiserver `plugin/pkg/authenticator/token/oidc` (texts).

use std::collections::HashMap;
use std::sync::Arc;

use http::Uri;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;

use super::Payload;
use super::claims::Claims;
use super::config::IssuerConfig;
use super::issuer::{Issuer, get};
use crate::limits;

pub struct DistributedClaims {
    claim: String,
    /// How the issuer of the tokens is asked; those that it refers to are asked the same way.
    like: IssuerConfig,
    issuers: Mutex<HashMap<String, Arc<Issuer>>>,
}

impl DistributedClaims {
    pub fn new(claim: String, like: &IssuerConfig) -> DistributedClaims {
        DistributedClaims { claim, like: like.clone(), issuers: Mutex::new(HashMap::new()) }
    }

    /// Puts the claim where it would have been, if the token refers to it.
    pub async fn expand(&self, payload: &mut Payload, audiences: &[String]) -> Result<(), String> {
        if payload.contains_key(&self.claim) {
            return Ok(());
        }
        let name = match payload.get("_claim_names").map(|names| (names, &names[&self.claim])) {
            None | Some((Value::Null | Value::Object(_), Value::Null)) => return Ok(()),
            Some((_, name)) => {
                name.as_str().ok_or("oidc: _claim_names must map claims to the names of sources")?
            }
        };
        let sources = payload.get("_claim_sources").ok_or("oidc: no claim sources")?;
        let source = sources.get(name).ok_or_else(|| {
            format!("id token _claim_names contained a source {name} missing in _claims_sources")
        })?;
        // What holds the claim itself is an aggregated claim, which stock does not read either.
        let Some(endpoint) = source["endpoint"].as_str().filter(|endpoint| !endpoint.is_empty()) else {
            return Ok(());
        };
        let value = self.fetch(endpoint, source["access_token"].as_str(), audiences).await?;
        payload.insert(self.claim.clone(), value);
        Ok(())
    }

    async fn fetch(
        &self,
        endpoint: &str,
        token: Option<&str>,
        audiences: &[String],
    ) -> Result<Value, String> {
        let claim = &self.claim;
        let failed = |why: String| format!("while getting distributed claim {claim:?}: {why}");
        let url: Uri = endpoint.parse().map_err(|_| failed(format!("{endpoint:?} is not a URL")))?;
        let body =
            get(&self.like.https, &url, token.filter(|token| !token.is_empty())).await.map_err(failed)?;
        let text = std::str::from_utf8(&body).map_err(|_| failed("the answer is not a token".to_owned()))?;
        let claims = Claims::untrusted(text.trim()).map_err(|why| {
            format!("getting untrusted issuer from endpoint {endpoint} failed for claim {claim:?}: {why}")
        })?;
        let issuer = self.issuer(claims.issuer())?;
        let verified = claims.check(audiences, Timestamp::now());
        verified.map_err(|why| format!("verify distributed claim token: oidc: {why}"))?;
        issuer.verify(text.trim()).await.map_err(|why| format!("verify distributed claim token: {why}"))?;
        claims.into_value().remove(claim).ok_or_else(|| {
            format!("jwt returned by distributed claim endpoint {endpoint:?} did not contain claim: {claim}")
        })
    }

    fn issuer(&self, url: &str) -> Result<Arc<Issuer>, String> {
        let mut issuers = self.issuers.lock();
        if let Some(known) = issuers.get(url) {
            return Ok(known.clone());
        }
        if issuers.len() >= limits::DISTRIBUTED_ISSUERS {
            return Err(format!("too many issuers of distributed claims; {url:?} is not asked"));
        }
        let config =
            self.like.at(url).ok_or_else(|| format!("verifying untrusted issuer {url} failed: not a URL"))?;
        let issuer = Issuer::start(config);
        issuers.insert(url.to_owned(), issuer.clone());
        Ok(issuer)
    }
}
