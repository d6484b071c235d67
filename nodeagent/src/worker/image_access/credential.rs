//! A password for a registry, and which pods get access to the images that it pulls.

use balsa_client::ObjectKey;
use balsa_wire::cri::AuthConfig;
use k8s_openapi::api::core::v1::Secret;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

#[derive(Clone)]
pub struct Credential {
    pub auth: AuthConfig,
    pub grants: Vec<Grant>,
}

/// The pods that may use an image without asking its registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Grant {
    /// The pull needed no credentials, or those of the node.
    AllPods,
    Secret {
        namespace: String,
        name: String,
        uid: String,
    },
    /// SHA-256 of the user name, the password and the identity token.
    CredentialHash(String),
    ServiceAccount {
        namespace: String,
        name: String,
        uid: String,
    },
}

impl Credential {
    pub fn of_node(auth: AuthConfig) -> Self {
        Self { auth, grants: vec![Grant::AllPods] }
    }

    pub fn of_secret(auth: AuthConfig, secret: &Secret) -> Self {
        let ObjectKey { namespace, name } = ObjectKey::of(secret);
        let uid = secret.metadata.uid.clone().unwrap_or_default();
        let hash = Sha256::digest(
            serde_json::json!([auth.username, auth.password, auth.identity_token]).to_string(),
        );
        Self {
            auth,
            grants: vec![Grant::Secret { namespace, name, uid }, Grant::CredentialHash(format!("{hash:x}"))],
        }
    }

    pub fn of_service_account(auth: AuthConfig, account: &ObjectKey, uid: &str) -> Self {
        let ObjectKey { namespace, name } = account.clone();
        Self { auth, grants: vec![Grant::ServiceAccount { namespace, name, uid: uid.to_owned() }] }
    }

    pub(super) fn is_private(&self) -> bool {
        !self.grants.contains(&Grant::AllPods)
    }
}
