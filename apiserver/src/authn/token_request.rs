//! `serviceaccounts/token`: signs a token, bound to a pod, a secret or a node if asked.
//!
//! In: a TokenRequest as posted. Out: the same with `status`. Unlike stock with its default
//! `--service-account-extend-token-expiration`, the lifetime is never longer than the one asked for.

use balsa_kinds::meta::metadata_mut;
use balsa_machinery::names;
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use jsonwebtoken::{Header, encode};
use serde_json::{Value, json};

use super::Authenticator;
use super::token::{Claims, KubernetesClaims, Reference};
use crate::authz::service_account_user;
use crate::cache::{Reader, core_object};

const GROUP: &str = "authentication.k8s.io";
const DEFAULT_EXPIRATION_SECONDS: i64 = 3600;
const MIN_EXPIRATION_SECONDS: i64 = 600;
const MAX_EXPIRATION_SECONDS: i64 = 1 << 32;

struct Bound {
    node: Option<Reference>,
    pod: Option<Reference>,
    secret: Option<Reference>,
}

impl Authenticator {
    /// Answers `POST …/serviceaccounts/<name>/token`.
    pub fn create_token(
        &self,
        namespace: &str,
        name: &str,
        mut request: Value,
        now: Timestamp,
    ) -> Result<Value, ApiError> {
        let tokens = &self.inner.tokens;
        let reader = tokens.reader.as_ref();
        let account_uid = account_uid(reader, namespace, name, &request["metadata"])?;
        let spec = &request["spec"];
        let expiration_seconds = match &spec["expirationSeconds"] {
            Value::Null => DEFAULT_EXPIRATION_SECONDS,
            given => given.as_i64().unwrap_or_default(),
        };
        check_expiration(expiration_seconds)?;
        if spec["attestations"].as_object().is_some_and(|claims| !claims.is_empty()) {
            let why = "attestations may only be specified with a webhook bound object reference";
            let error = FieldError::invalid("spec.attestations", spec["attestations"].clone(), why);
            return Err(ApiError::invalid(&GroupKind::new(GROUP, "TokenRequest"), "", vec![error]));
        }
        let longest =
            self.inner.longest_token_life.map_or(MAX_EXPIRATION_SECONDS, |life| life.as_secs() as i64);
        let expiration_seconds = expiration_seconds.min(longest);
        let mut audiences: Vec<String> = spec["audiences"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect();
        if audiences.is_empty() {
            audiences = tokens.api_audiences.clone();
        }
        let bound = bind(reader, namespace, name, &spec["boundObjectRef"])?;
        let claims = Claims {
            aud: audiences.clone(),
            exp: now.as_second() + expiration_seconds,
            iat: now.as_second(),
            iss: tokens.issuer().to_owned(),
            jti: uuid::Uuid::new_v4().to_string(),
            kubernetes: KubernetesClaims {
                namespace: namespace.to_owned(),
                node: bound.node,
                pod: bound.pod,
                secret: bound.secret,
                serviceaccount: Reference { name: name.to_owned(), uid: account_uid.clone() },
            },
            nbf: now.as_second(),
            sub: service_account_user(namespace, name),
        };
        let keys = tokens.keys.load();
        let signing = &keys.signing;
        let mut header = Header::new(signing.algorithm);
        header.typ = None;
        header.kid = Some(signing.key_id.clone());
        let token =
            encode(&header, &claims, &signing.key).map_err(|error| ApiError::internal(error.to_string()))?;
        let metadata = metadata_mut(&mut request);
        metadata.remove("managedFields");
        let created = rfc3339(now.as_second());
        for (member, value) in
            [("name", name), ("namespace", namespace), ("uid", &account_uid), ("creationTimestamp", &created)]
        {
            metadata.insert(member.to_owned(), value.into());
        }
        request["spec"]["audiences"] = audiences.into();
        request["spec"]["expirationSeconds"] = expiration_seconds.into();
        request["status"] = json!({"expirationTimestamp": rfc3339(claims.exp), "token": token});
        Ok(request)
    }
}

/// What tells a token that this server has issued from all others.
pub fn id_of(token: &str) -> Option<String> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    claims["jti"].as_str().map(str::to_owned)
}

/// A name or a UID in the metadata of the request must be the account's.
fn account_uid(
    reader: &dyn Reader,
    namespace: &str,
    name: &str,
    metadata: &Value,
) -> Result<String, ApiError> {
    let other = |member: &str, own: &str| {
        metadata[member].as_str().filter(|given| !given.is_empty() && *given != own)
    };
    if let Some(given) = other("name", name) {
        let error =
            FieldError::invalid("metadata.name", given, "must match the service account name if specified");
        return Err(ApiError::invalid(&GroupKind::new(GROUP, "TokenRequest"), name, vec![error]));
    }
    let uid = uid_of(reader, "serviceaccounts", namespace, name)?;
    if let Some(given) = other("uid", &uid) {
        let why = format!(
            "the UID in the token request ({given}) does not match the UID of the service account ({uid})"
        );
        return Err(ApiError::conflict(&GroupResource::new(GROUP, "TokenRequest"), name, &why));
    }
    Ok(uid)
}

fn check_expiration(seconds: i64) -> Result<(), ApiError> {
    let complaint = if seconds < MIN_EXPIRATION_SECONDS {
        "may not specify a duration less than 10 minutes"
    } else if seconds > MAX_EXPIRATION_SECONDS {
        "may not specify a duration larger than 2^32 seconds"
    } else {
        return Ok(());
    };
    let error = FieldError::invalid("spec.expirationSeconds", seconds, complaint);
    Err(ApiError::invalid(&GroupKind::new(GROUP, "TokenRequest"), "", vec![error]))
}

fn bind(reader: &dyn Reader, namespace: &str, account: &str, wanted: &Value) -> Result<Bound, ApiError> {
    let mut bound = Bound { node: None, pod: None, secret: None };
    if !wanted.is_object() {
        return Ok(bound);
    }
    let text = |field: &str| wanted[field].as_str().unwrap_or_default();
    let name = text("name");
    // Only the group counts, and a malformed apiVersion has none.
    let (group, version) = match text("apiVersion").split_once('/') {
        None => ("", text("apiVersion")),
        Some((_, version)) if version.contains('/') => ("", ""),
        Some(parts) => parts,
    };
    match (group, text("kind")) {
        ("", "Pod") => {
            require_name(name)?;
            let pod = core_object(reader, "pods", namespace, name)?
                .excerpt(&[&["spec", "serviceAccountName"], &["spec", "nodeName"]]);
            if pod["spec"]["serviceAccountName"].as_str().unwrap_or_default() != account {
                return Err(ApiError::bad_request(format!(
                    "cannot bind token for serviceaccount {account:?} to pod running with different serviceaccount name."
                )));
            }
            let uid = bound_uid(reader, "pods", namespace, name, text("uid"))?;
            bound.pod = Some(Reference { name: name.to_owned(), uid });
            bound.node = node_of(reader, &pod)?;
        }
        ("", "Secret") => {
            let uid = bound_uid(reader, "secrets", namespace, name, text("uid"))?;
            bound.secret = Some(Reference { name: name.to_owned(), uid });
        }
        ("", "Node") => {
            let uid = bound_uid(reader, "nodes", "", name, text("uid"))?;
            bound.node = Some(Reference { name: name.to_owned(), uid });
        }
        (_, kind) => {
            return Err(ApiError::bad_request(format!(
                "cannot bind token to object of type {group}/{version}, Kind={kind}"
            )));
        }
    }
    Ok(bound)
}

/// The node that a bound pod runs on; without a uid if there is no such Node.
fn node_of(reader: &dyn Reader, pod: &Value) -> Result<Option<Reference>, ApiError> {
    let Some(name) = pod["spec"]["nodeName"].as_str().filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    let uid = match uid_of(reader, "nodes", "", name) {
        Err(error) if error.is_not_found() => String::new(),
        found => found?,
    };
    Ok(Some(Reference { name: name.to_owned(), uid }))
}

fn bound_uid(
    reader: &dyn Reader,
    plural: &str,
    namespace: &str,
    name: &str,
    expected: &str,
) -> Result<String, ApiError> {
    require_name(name)?;
    let uid = uid_of(reader, plural, namespace, name)?;
    if !expected.is_empty() && expected != uid {
        let message = format!(
            "the UID in the bound object reference ({expected}) does not match the UID in record. The object might have been deleted and then recreated"
        );
        return Err(ApiError::conflict(&GroupResource::new("", plural), name, &message));
    }
    Ok(uid)
}

fn require_name(name: &str) -> Result<(), ApiError> {
    match names::path_segment(name).join(";") {
        _ if name.is_empty() => Err(ApiError::bad_request("Name parameter required.")),
        why if why.is_empty() => Ok(()),
        why => Err(ApiError::bad_request(format!("Name parameter invalid: {name:?}: {why}"))),
    }
}

fn uid_of(reader: &dyn Reader, plural: &str, namespace: &str, name: &str) -> Result<String, ApiError> {
    core_object(reader, plural, namespace, name).map(|object| object.uid.to_string())
}

/// Whole seconds, as `metav1.Time` prints them.
fn rfc3339(unix_seconds: i64) -> String {
    Timestamp::from_second(unix_seconds).unwrap_or_default().to_string()
}
