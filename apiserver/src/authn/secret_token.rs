//! Tokens that are kept in Secrets of the type `kubernetes.io/service-account-token` (stock calls them legacy tokens).
//!
//! They name neither an audience nor an end. One counts while its Secret holds it and its account exists with the same uid.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jsonwebtoken::{Validation, decode, decode_header};
use serde::Deserialize;
use serde_json::Value;

use super::token::{TokenVerifier, service_account_groups};
use crate::authz::service_account_user;
use crate::kinds;
use crate::request::User;

const ISSUER: &str = "kubernetes/serviceaccount";
/// A stock controller manager sets this label on tokens that were not used for a long time.
const INVALID_SINCE: &str = "kubernetes.io/legacy-token-invalid-since";

#[derive(Clone, Deserialize)]
struct Claims {
    sub: String,
    #[serde(rename = "kubernetes.io/serviceaccount/namespace")]
    namespace: String,
    #[serde(rename = "kubernetes.io/serviceaccount/secret.name")]
    secret: String,
    #[serde(rename = "kubernetes.io/serviceaccount/service-account.name")]
    account: String,
    #[serde(rename = "kubernetes.io/serviceaccount/service-account.uid")]
    uid: String,
}

pub fn user_of(verifier: &TokenVerifier, token: &str) -> Option<User> {
    let claims = verified_claims(verifier, token)?;
    let living = |plural: &str, name: &str| -> Option<Value> {
        let object = verifier.reader.get(kinds::lookup("", "v1", plural)?, &claims.namespace, name)?.value();
        object["metadata"]["deletionTimestamp"].is_null().then_some(object)
    };
    let (secret, account) = (living("secrets", &claims.secret)?, living("serviceaccounts", &claims.account)?);
    let counts = secret["data"]["token"] == STANDARD.encode(token)
        && secret["metadata"]["labels"][INVALID_SINCE].as_str().is_none_or(str::is_empty)
        && account["metadata"]["uid"] == claims.uid
        && claims.sub == service_account_user(&claims.namespace, &claims.account);
    let groups = service_account_groups(&claims.namespace);
    counts.then(|| User { name: claims.sub, uid: claims.uid, groups, ..User::default() })
}

fn verified_claims(verifier: &TokenVerifier, token: &str) -> Option<Claims> {
    let header = decode_header(token).ok()?;
    verifier.keys.load().candidates(header.kid.as_deref()).find_map(|candidate| {
        let mut validation = Validation::new(candidate.algorithm);
        validation.set_issuer(&[ISSUER]);
        validation.set_required_spec_claims(&["iss", "sub"]);
        decode::<Claims>(token, &candidate.key, &validation).ok().map(|data| data.claims)
    })
}
