//! bootstrap-signer and token-cleaner: the controllers behind `kubeadm join --token`.
//!
//! A joining node reads the ConfigMap `cluster-info` anonymously, and trusts it because it is signed with the node's token.
//! Source: the Kubernetes documentation, "Authenticating with Bootstrap Tokens".

mod cleaner;
mod signer;

use balsa_controller_runtime::names::BOOTSTRAP_TOKEN_TYPE as SECRET_TYPE;
use balsa_controller_runtime::object::namespace_of;
use balsa_controller_runtime::reconcile::driver::Controller;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;

pub const SIGNER: Controller =
    Controller { name: "bootstrap-signer-controller", workers: 1, keys: &signer::keys, plan: &signer::plan };
pub const CLEANER: Controller =
    Controller { name: "token-cleaner-controller", workers: 1, keys: &cleaner::keys, plan: &cleaner::plan };

fn is_token(secret: &Secret) -> bool {
    secret.type_.as_deref() == Some(SECRET_TYPE) && namespace_of(&secret.metadata) == "kube-system"
}

fn field(secret: &Secret, name: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&secret.data.as_ref()?.get(name)?.0).into_owned())
        .filter(|text| !text.is_empty())
}

/// `None` if the token never expires. An unreadable time has passed.
fn expiry(secret: &Secret) -> Option<Timestamp> {
    field(secret, "expiration").map(|text| text.parse().unwrap_or(Timestamp::UNIX_EPOCH))
}
