//! serviceaccount-token: fills Secrets of the type `kubernetes.io/service-account-token`, and deletes them with their account.
//!
//! Keys are `secret/account` in a namespace, so that the account is still known when the Secret is gone.

mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::names::SERVICE_ACCOUNT_TOKEN_TYPE as SECRET_TYPE;
use balsa_controller_runtime::object::{annotation, name_of, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use k8s_openapi::api::core::v1::Secret;

pub const CONTROLLER: Controller =
    Controller { name: "serviceaccount-token-controller", workers: 5, keys: &keys, plan: &plan::plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let key = |secret: &Secret| {
        let name = format!("{}/{}", name_of(&secret.metadata), account_of(secret)?);
        Some(ObjectKey::new(namespace_of(&secret.metadata), name))
    };
    match change {
        Change::Secret(delta) => key(delta.latest()).into_iter().collect(),
        Change::ServiceAccount(delta) => {
            let account = &delta.latest().metadata;
            let secrets = world.secrets.in_namespace(namespace_of(account));
            secrets
                .iter()
                .filter(|secret| account_of(secret) == account.name.as_deref())
                .filter_map(|secret| key(secret))
                .collect()
        }
        _ => Vec::new(),
    }
}

fn account_of(secret: &Secret) -> Option<&str> {
    annotation(&secret.metadata, "kubernetes.io/service-account.name")
        .filter(|_| secret.type_.as_deref() == Some(SECRET_TYPE))
}
