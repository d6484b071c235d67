//! Keeps in `cluster-info` one detached JWS (RFC 7515, appendix F) of its kubeconfig for each token that may sign.

use aws_lc_rs::hmac;
use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{name_of, time_until};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};

use super::{expiry, field, is_token};

const PREFIX: &str = "jws-kubeconfig-";

pub fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let info = || ObjectKey::new("kube-public", "cluster-info");
    match change {
        Change::Secret(delta) if is_token(delta.latest()) => vec![info()],
        Change::ConfigMap(delta) if delta.key() == info() => vec![info()],
        _ => Vec::new(),
    }
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(info) = world.config_maps.find(key) else { return Vec::new() };
    let mut data = info.data.clone().unwrap_or_default();
    let Some(kubeconfig) = data.get("kubeconfig").cloned() else { return Vec::new() };
    let mut tokens = world.secrets.in_namespace("kube-system");
    tokens.retain(|secret| is_token(secret) && expiry(secret).is_none_or(|expiry| now < expiry));
    data.retain(|name, _| !name.starts_with(PREFIX));
    data.extend(tokens.iter().filter_map(|token| signature(token, &kubeconfig)));
    if info.data.as_ref() != Some(&data) {
        return vec![Action::update(ConfigMap { data: Some(data), ..(*info).clone() })];
    }
    let next_expiry = tokens.iter().filter_map(|token| time_until(expiry(token)?, now)).min();
    next_expiry.map(|after| Action::LookAgain { after }).into_iter().collect()
}

fn signature(token: &Secret, kubeconfig: &str) -> Option<(String, String)> {
    let id = name_of(&token.metadata).strip_prefix("bootstrap-token-")?;
    let is_id = id.len() == 6 && id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if !is_id || field(token, "token-id")? != id || field(token, "usage-bootstrap-signing")? != "true" {
        return None;
    }
    // kubeadm compares the text, so the header must have exactly these bytes.
    let header = BASE64.encode(format!(r#"{{"alg":"HS256","kid":"{id}"}}"#));
    let key = hmac::Key::new(hmac::HMAC_SHA256, field(token, "token-secret")?.as_bytes());
    let tag = hmac::sign(&key, format!("{header}.{}", BASE64.encode(kubeconfig)).as_bytes());
    Some((format!("{PREFIX}{id}"), format!("{header}..{}", BASE64.encode(tag))))
}
