//! Service account tokens: what they claim and when they count.
//!
//! A token counts while its signature, issuer, audience and times are right *and* what it is bound to still
//! exists with the same uid: the service account always, and the pod, secret or node it names. So a deleted pod's
//! token is dead at the revision that deleted the pod, or a minute after its `deletionTimestamp` if a finalizer holds it.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use balsa_kinds::kinds;
use jiff::Timestamp;
use jsonwebtoken::{Validation, decode, decode_header};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::keys::TokenKeys;
use super::{CREDENTIAL_ID, Identity};
use crate::authz::service_account_user;
use crate::cache::{ApiObject, Reader};
use crate::limits;
use crate::request::{User, service_account_groups};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Claims {
    pub aud: Vec<String>,
    /// Unix seconds, as `iat` and `nbf`.
    pub exp: i64,
    pub iat: i64,
    pub iss: String,
    pub jti: String,
    #[serde(rename = "kubernetes.io")]
    pub kubernetes: KubernetesClaims,
    pub nbf: i64,
    pub sub: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KubernetesClaims {
    pub namespace: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<Reference>,
    pub serviceaccount: Reference,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

pub struct TokenVerifier {
    pub keys: ArcSwap<TokenKeys>,
    /// The first issues tokens.
    pub issuers: Vec<String>,
    pub api_audiences: Vec<String>,
    pub reader: Arc<dyn Reader>,
}

impl TokenVerifier {
    /// Of new tokens.
    pub fn issuer(&self) -> &str {
        self.issuers.first().map(String::as_str).unwrap_or_default()
    }

    /// None: it is no token of ours, or not for any of `audiences`.
    pub fn authenticate_for(&self, token: &str, audiences: &[String]) -> Option<Identity> {
        let claims = self.verified_claims(token, audiences)?;
        let bound = &claims.kubernetes;
        if claims.sub != service_account_user(&bound.namespace, &bound.serviceaccount.name)
            || !self.is_alive(bound)
        {
            return None;
        }
        let shared = audiences.iter().filter(|audience| claims.aud.contains(audience)).cloned().collect();
        Some(Identity { user: user_of(&claims), audiences: shared })
    }

    /// A signature costs more than most requests. So the keys remember what they have verified, until they are replaced.
    fn verified_claims(&self, token: &str, audiences: &[String]) -> Option<Arc<Claims>> {
        let (keys, digest) = (self.keys.load(), <[u8; 32]>::from(Sha256::digest(token)));
        let is_valid = |claims: &&Arc<Claims>| {
            (claims.nbf..claims.exp).contains(&Timestamp::now().as_second())
                && self.issuers.contains(&claims.iss)
                && audiences.iter().any(|audience| claims.aud.contains(audience))
        };
        if let Some(claims) = keys.verified.lock().get(&digest).filter(is_valid) {
            return Some(claims.clone());
        }
        let claims = Arc::new(self.verify(&keys, token, audiences)?);
        if token.len() <= limits::VERIFIED_TOKEN_BYTES {
            let mut verified = keys.verified.lock();
            if verified.len() == limits::VERIFIED_TOKENS {
                verified.clear();
            }
            verified.insert(digest, claims.clone());
        }
        Some(claims)
    }

    fn verify(&self, keys: &TokenKeys, token: &str, audiences: &[String]) -> Option<Claims> {
        let header = decode_header(token).ok()?;
        keys.candidates(header.kid.as_deref()).find_map(|candidate| {
            let mut validation = Validation::new(candidate.algorithm);
            validation.set_audience(audiences);
            validation.set_issuer(&self.issuers);
            validation.set_required_spec_claims(&["exp", "nbf", "iss", "aud", "sub"]);
            validation.validate_nbf = true;
            decode::<Claims>(token, &candidate.key, &validation).ok().map(|data| data.claims)
        })
    }

    fn is_alive(&self, bound: &KubernetesClaims) -> bool {
        let namespace = bound.namespace.as_str();
        if !self.exists("serviceaccounts", namespace, &bound.serviceaccount) {
            return false;
        }
        if let Some(pod) = &bound.pod {
            return self.exists("pods", namespace, pod);
        }
        if let Some(secret) = &bound.secret {
            return self.exists("secrets", namespace, secret);
        }
        bound.node.as_ref().is_none_or(|node| self.exists("nodes", "", node))
    }

    fn exists(&self, plural: &str, namespace: &str, reference: &Reference) -> bool {
        kinds::lookup("", "v1", plural)
            .and_then(|kind| self.reader.object(kind, namespace, &reference.name))
            .is_some_and(|object| object.uid == reference.uid && !is_deleted(&object, Timestamp::now()))
    }
}

/// A timestamp that cannot be read counts as past.
fn is_deleted(object: &ApiObject, now: Timestamp) -> bool {
    let is_recent =
        |time: String| time.parse().is_ok_and(|time: Timestamp| time >= now - limits::TOKEN_DELETION_LEEWAY);
    !object.deletion_timestamp().is_ok_and(|time| time.is_none_or(is_recent))
}

fn user_of(claims: &Claims) -> User {
    let bound = &claims.kubernetes;
    let mut extra = BTreeMap::new();
    extra.insert(CREDENTIAL_ID.to_owned(), vec![format!("JTI={}", claims.jti)]);
    let mut add = |key: &str, value: String| {
        extra.insert(format!("authentication.kubernetes.io/{key}"), vec![value]);
    };
    if let Some(pod) = &bound.pod {
        add("pod-name", pod.name.clone());
        add("pod-uid", pod.uid.clone());
    }
    if let Some(node) = &bound.node {
        add("node-name", node.name.clone());
        add("node-uid", node.uid.clone());
    }
    User {
        name: claims.sub.clone(),
        uid: bound.serviceaccount.uid.clone(),
        groups: service_account_groups(&bound.namespace),
        extra,
    }
}
