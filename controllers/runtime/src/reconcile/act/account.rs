//! `--use-service-account-credentials`: a controller writes as its own service account in `kube-system`.
//!
//! The account is created, and its token requested, when the controller first needs them. Watches and events use the identity
//! of `--kubeconfig`.

use balsa_client::{Client, ClientConfig, Credential, Error, ObjectKey};
use k8s_openapi::api::core::v1::ServiceAccount;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::limits::ACCOUNT_TOKEN_LIFETIME;
use crate::object::meta_of;
use crate::target::{Target, address};

pub struct Account {
    key: ObjectKey,
    config: ClientConfig,
    /// The client and the time of its token. Workers wait on the lock while one of them requests a token.
    session: Mutex<Option<(Client, Instant)>>,
}

impl Account {
    pub fn new(name: &str, config: &ClientConfig) -> Self {
        let user_agent = format!("{}/system:serviceaccount:kube-system:{name}", config.user_agent);
        let mut config = config.clone();
        config.user_agent = user_agent;
        Self { key: ObjectKey::new("kube-system", name), config, session: Mutex::default() }
    }

    /// A client whose token has at least half of its lifetime left.
    pub async fn client(&self, issuer: &Client) -> Result<Client, Error> {
        let mut session = self.session.lock().await;
        if let Some((client, since)) = &*session
            && since.elapsed() < ACCOUNT_TOKEN_LIFETIME / 2
        {
            return Ok(client.clone());
        }
        let mut config = self.config.clone();
        config.credential = Credential::Token(self.token(issuer).await?);
        let client = Client::new(config)?.without_managed_fields();
        *session = Some((client.clone(), Instant::now()));
        Ok(client)
    }

    /// Called when the apiserver rejects the token, for example because the account was deleted.
    pub async fn discard_token(&self) {
        *self.session.lock().await = None;
    }

    async fn token(&self, issuer: &Client) -> Result<String, Error> {
        match issuer
            .create(&ServiceAccount { metadata: meta_of(&self.key), ..ServiceAccount::default() })
            .await
        {
            Err(error) if !error.is_already_exists() => return Err(error),
            _ => {}
        }
        let request = json!({
            "apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": { "expirationSeconds": ACCOUNT_TOKEN_LIFETIME.as_secs() },
        });
        let target = address(&Target::named::<ServiceAccount>(self.key.clone(), ""), "token");
        let response: Value = issuer.create_subresource(&target, &request).await?;
        let token = response["status"]["token"].as_str().map(str::to_owned);
        token.ok_or_else(|| Error::Decode { what: "TokenRequest", message: "it has no token".to_owned() })
    }
}
