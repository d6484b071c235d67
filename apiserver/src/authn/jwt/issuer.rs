//! An issuer of tokens and its keys: found by its discovery document, and asked for again when a token names a new one.
//!
//! Until the issuer has answered once, it is asked every ten seconds: it may run in the cluster that this server starts.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use http::header::{ACCEPT, USER_AGENT};
use http::{Request, Uri};
use http_body_util::Full;
use jiff::Timestamp;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use parking_lot::Mutex;
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use super::config::IssuerConfig;
use crate::limits;
use crate::remote::{HttpsClient, with_causes};

/// Those that `--oidc-signing-algs` can name.
pub const ALGORITHMS: [(&str, Algorithm); 8] = [
    ("ES256", Algorithm::ES256),
    ("ES384", Algorithm::ES384),
    ("PS256", Algorithm::PS256),
    ("PS384", Algorithm::PS384),
    ("PS512", Algorithm::PS512),
    ("RS256", Algorithm::RS256),
    ("RS384", Algorithm::RS384),
    ("RS512", Algorithm::RS512),
];

pub struct Issuer {
    config: IssuerConfig,
    keys: ArcSwapOption<Keys>,
    /// Why there are none yet.
    complaint: Mutex<String>,
    /// When the keys were asked for. Held while they are, so that many tokens ask once.
    asked: tokio::sync::Mutex<Option<Instant>>,
    pub fetches: Mutex<Fetches>,
}

/// The last requests for the key set.
#[derive(Clone, Default)]
pub struct Fetches {
    pub success: Option<Timestamp>,
    pub failure: Option<Timestamp>,
    pub digest: Option<String>,
}

pub fn digest(bytes: impl AsRef<[u8]>) -> String {
    format!("sha256:{:x}", Sha256::digest(bytes))
}

struct Keys {
    url: Uri,
    set: Vec<Jwk>,
}

impl Issuer {
    pub fn start(config: IssuerConfig) -> Arc<Issuer> {
        let complaint = format!("authenticator for issuer {:?} is not initialized", config.url);
        let issuer = Arc::new(Issuer {
            config,
            keys: ArcSwapOption::empty(),
            complaint: Mutex::new(complaint),
            asked: tokio::sync::Mutex::new(None),
            fetches: Mutex::default(),
        });
        let weak = Arc::downgrade(&issuer);
        // Ends with the last use of the issuer.
        balsa_base::task::spawn(async move {
            while let Some(issuer) = weak.upgrade() {
                match issuer.discover().await {
                    Ok(keys) => return issuer.keys.store(Some(Arc::new(keys))),
                    Err(why) => {
                        let issuer_url = &issuer.config.url;
                        tracing::warn!(issuer_url, why, "a token issuer does not tell its keys yet");
                        *issuer.complaint.lock() = why;
                    }
                }
                drop(issuer);
                tokio::time::sleep(limits::ISSUER_RETRY).await;
            }
        });
        issuer
    }

    pub fn url(&self) -> &str {
        &self.config.url
    }

    pub fn health(&self) -> Result<(), String> {
        if self.keys.load().is_some() { Ok(()) } else { Err(self.complaint.lock().clone()) }
    }

    /// Whether the issuer has signed the token.
    pub async fn verify(&self, token: &str) -> Result<(), String> {
        let header = decode_header(token).map_err(|why| format!("oidc: malformed jwt: {why}"))?;
        if !self.config.algorithms.contains(&header.alg) {
            let known = &self.config.algorithms;
            let got = header.alg;
            return Err(format!(
                "oidc: id token signed with unsupported algorithm, expected {known:?} got {got:?}"
            ));
        }
        let keys = self.keys.load_full().ok_or("oidc: authenticator not initialized")?;
        let key_id = header.kid.as_deref();
        if keys.verify(token, header.alg, key_id) {
            return Ok(());
        }
        let newer = self.newer_than(keys).await?;
        if newer.is_some_and(|keys| keys.verify(token, header.alg, key_id)) {
            return Ok(());
        }
        Err("failed to verify signature: failed to verify id token signature".to_owned())
    }

    /// The keys as the issuer has them now; None if it has just been asked.
    async fn newer_than(&self, old: Arc<Keys>) -> Result<Option<Arc<Keys>>, String> {
        let mut asked = self.asked.lock().await;
        if let Some(newer) = self.keys.load_full().filter(|newer| !Arc::ptr_eq(newer, &old)) {
            return Ok(Some(newer));
        }
        if asked.is_some_and(|at| at.elapsed() < limits::ISSUER_KEYS_INTERVAL) {
            return Ok(None);
        }
        *asked = Some(Instant::now());
        let newer =
            Arc::new(self.fetch_keys(old.url.clone()).await.map_err(|why| format!("fetching keys {why}"))?);
        self.keys.store(Some(newer.clone()));
        Ok(Some(newer))
    }

    async fn discover(&self) -> Result<Keys, String> {
        let (document, _) = self.fetch(&self.config.discovery).await?;
        let told = document["issuer"].as_str().unwrap_or_default();
        if told != self.config.url {
            let url = &self.config.url;
            return Err(format!(
                "oidc: issuer URL provided to client ({url:?}) did not match the issuer URL returned by provider ({told:?})"
            ));
        }
        let url = document["jwks_uri"].as_str().unwrap_or_default();
        let url: Uri = url.parse().map_err(|_| "provider did not return JWKS URL".to_owned())?;
        self.fetch_keys(url).await
    }

    async fn fetch_keys(&self, url: Uri) -> Result<Keys, String> {
        let fetched = self.fetch(&url).await.and_then(|(set, digest)| Ok((keys_of(&set)?, digest)));
        let (mut fetches, now) = (self.fetches.lock(), Some(Timestamp::now()));
        let (set, digest) = fetched.inspect_err(|_| fetches.failure = now)?;
        (fetches.success, fetches.digest) = (now, Some(digest));
        Ok(Keys { url, set })
    }

    /// Returns a document and its digest.
    async fn fetch(&self, url: &Uri) -> Result<(Value, String), String> {
        let body = get(&self.config.https, url, None).await?;
        let document =
            serde_json::from_slice(&body).map_err(|why| format!("{url}: the answer is not JSON: {why}"))?;
        Ok((document, digest(body)))
    }
}

/// The body of a document, read within the bounds of all that issuers are asked.
pub async fn get(https: &HttpsClient, url: &Uri, token: Option<&str>) -> Result<bytes::Bytes, String> {
    let mut request =
        Request::get(url).header(ACCEPT, "application/json").header(USER_AGENT, "balsa-apiserver");
    if let Some(token) = token {
        request = request.header(http::header::AUTHORIZATION, format!("Bearer {token}"));
    }
    let request = request.body(Full::default()).map_err(|why| format!("{url}: {why}"))?;
    let asked = https.ask(request, limits::ISSUER_ANSWER_BYTES);
    let answer = tokio::time::timeout(limits::ISSUER_TIMEOUT, asked).await;
    let answer = answer.map_err(|_| format!("Get {:?}: context deadline exceeded", url.to_string()))?;
    let answer = answer.map_err(|why| format!("Get {:?}: {}", url.to_string(), with_causes(why.as_ref())))?;
    if answer.status().is_success() {
        Ok(answer.into_body())
    } else {
        Err(format!("{url}: {}", answer.status()))
    }
}

/// Keys of a sort that we do not know are for others. An answer that is no key set must not replace the keys that are known.
fn keys_of(set: &Value) -> Result<Vec<Jwk>, String> {
    let keys = set["keys"].as_array().ok_or("oidc: failed to decode keys: the answer has no list of keys")?;
    Ok(keys
        .iter()
        .take(limits::ISSUER_KEYS)
        .filter_map(|key| serde_json::from_value(key.clone()).ok())
        .collect())
}

impl Keys {
    fn verify(&self, token: &str, algorithm: Algorithm, key_id: Option<&str>) -> bool {
        let mut validation = Validation::new(algorithm);
        // Claims are checked by themselves, with stock's texts and tolerances.
        validation.required_spec_claims.clear();
        validation.validate_exp = false;
        validation.validate_aud = false;
        let named = self
            .set
            .iter()
            .filter(|key| key_id.is_none_or(|wanted| key.common.key_id.as_deref() == Some(wanted)));
        named
            .filter_map(|key| DecodingKey::from_jwk(key).ok())
            .any(|key| decode::<serde::de::IgnoredAny>(token, &key, &validation).is_ok())
    }
}
