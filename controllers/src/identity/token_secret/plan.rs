//! Plans one token Secret.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{annotate, annotation, is_deleting, name_of, namespace_of, uid_of};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::target::Target;
use balsa_controller_runtime::token_key::TokenKey;
use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use serde_json::{Value, json};

use super::account_of;

const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

pub fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(token_key) = &world.settings.token_key else { return Vec::new() };
    let Some((name, account_name)) = key.name.split_once('/') else { return Vec::new() };
    let account_key = ObjectKey::new(&key.namespace, account_name);
    let account = world.service_accounts.find(&account_key);
    let Some(secret) = world.secrets.get(&key.namespace, name) else {
        return account.and_then(|account| drop_reference(&account, name)).into_iter().collect();
    };
    if account_of(&secret) != Some(account_name) || is_deleting(&secret.metadata) {
        return Vec::new();
    }
    let uid = annotation(&secret.metadata, ACCOUNT_UID).unwrap_or_default();
    let Some(account) = account.filter(|account| uid.is_empty() || uid == uid_of(&account.metadata)) else {
        let target = Target::named::<ServiceAccount>(account_key, uid);
        return vec![Action::ask(IfGone { target, then: vec![Action::delete_exactly(&*secret)] })];
    };
    let filled = filled(world, token_key, &secret, &account);
    if filled == *secret { Vec::new() } else { vec![Action::update(filled)] }
}

fn filled(world: &World, key: &TokenKey, secret: &Secret, account: &ServiceAccount) -> Secret {
    let mut filled = secret.clone();
    annotate(&mut filled.metadata, ACCOUNT_UID, uid_of(&account.metadata));
    let data = filled.data.get_or_insert_default();
    if let Some(pem) = &world.settings.root_ca_pem {
        data.insert("ca.crt".to_owned(), ByteString(pem.clone().into()));
    }
    data.insert("namespace".to_owned(), ByteString(namespace_of(&secret.metadata).into()));
    let token = data.entry("token".to_owned()).or_default();
    if token.0.is_empty() {
        token.0 = key.sign(&claims(secret, account)).into();
    }
    filled
}

fn claims(secret: &Secret, account: &ServiceAccount) -> Value {
    let (namespace, name) = (namespace_of(&account.metadata), name_of(&account.metadata));
    json!({
        "iss": "kubernetes/serviceaccount",
        "sub": format!("system:serviceaccount:{namespace}:{name}"),
        "kubernetes.io/serviceaccount/namespace": namespace,
        "kubernetes.io/serviceaccount/secret.name": secret.metadata.name,
        "kubernetes.io/serviceaccount/service-account.name": name,
        "kubernetes.io/serviceaccount/service-account.uid": account.metadata.uid,
    })
}

fn drop_reference(account: &ServiceAccount, secret: &str) -> Option<Action> {
    let mut changed = account.clone();
    changed.secrets.as_mut()?.retain(|reference| reference.name.as_deref() != Some(secret));
    (changed != *account).then(|| Action::update(changed))
}
