//! A token in the API: a bootstrap token Secret, whose extra group names the role.
//!
//! A spent token stays until it expires, so that its machine can repeat the join and others get a clear refusal.

use balsa_client::{Client, DeleteOptions, Error, ListOptions};
use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::text::Token;
use crate::cluster::machines::records::NAMESPACE;
use crate::cluster::machines::{Identity, Role};

const TYPE: &str = "bootstrap.kubernetes.io/token";
/// An annotation with `NAME/UID` of the machine that spent the token.
const USED_BY: &str = "balsa.io/used-by";

pub struct StoredToken(Secret);

impl StoredToken {
    pub async fn create(api: &Client, token: &Token, group: &str) -> Result<(), Error> {
        let data = [
            ("token-id", token.id.as_str()),
            ("token-secret", &token.secret),
            ("expiration", &token.expires.to_string()),
            ("auth-extra-groups", group),
            ("usage-bootstrap-authentication", "true"),
            ("usage-bootstrap-signing", "true"),
        ];
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name(&token.id)),
                namespace: Some(NAMESPACE.to_owned()),
                ..ObjectMeta::default()
            },
            type_: Some(TYPE.to_owned()),
            data: Some(data.map(|(key, value)| (key.to_owned(), ByteString(value.into()))).into()),
            ..Secret::default()
        };
        api.create(&secret).await.map(drop)
    }

    pub async fn get(api: &Client, id: &str) -> Result<Option<Self>, Error> {
        match api.get::<Secret>(NAMESPACE, &name(id)).await {
            Ok(secret) => Ok((secret.type_.as_deref() == Some(TYPE)).then_some(Self(secret))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub async fn list(api: &Client) -> Result<Vec<Self>, Error> {
        let options = ListOptions { field_selector: format!("type={TYPE}"), ..ListOptions::default() };
        Ok(api.list(NAMESPACE, &options).await?.items.into_iter().map(Self).collect())
    }

    pub async fn delete(&self, api: &Client) -> Result<(), Error> {
        api.delete::<Secret>(
            NAMESPACE,
            self.0.metadata.name.as_deref().unwrap_or_default(),
            &DeleteOptions::default(),
        )
        .await
    }

    /// Fails with a conflict if the Secret has changed since it was read.
    pub async fn set_used_by(&self, api: &Client, machine: Option<&Identity>) -> Result<Self, Error> {
        let mut secret = self.0.clone();
        let annotations = secret.metadata.annotations.get_or_insert_default();
        annotations.remove(USED_BY);
        annotations
            .extend(machine.map(|machine| (USED_BY.to_owned(), format!("{}/{}", machine.name, machine.uid))));
        api.update(&secret).await.map(Self)
    }

    /// Returns the name and the uid of the machine that spent it.
    pub fn used_by(&self) -> Option<(&str, &str)> {
        self.0.metadata.annotations.as_ref()?.get(USED_BY)?.split_once('/')
    }

    pub fn id(&self) -> &str {
        self.text("token-id")
    }

    pub fn expires(&self) -> Option<Timestamp> {
        self.text("expiration").parse().ok()
    }

    /// Returns `None` for a token that is not for `balsa join`.
    pub fn role(&self) -> Option<Role> {
        Role::ALL.into_iter().find(|role| self.has_group(&role.token_group()))
    }

    pub fn has_group(&self, group: &str) -> bool {
        self.text("auth-extra-groups").split(',').any(|held| held == group)
    }

    fn text(&self, key: &str) -> &str {
        let bytes = self.0.data.as_ref().and_then(|data| data.get(key));
        bytes.and_then(|bytes| str::from_utf8(&bytes.0).ok()).unwrap_or_default()
    }
}

fn name(id: &str) -> String {
    format!("bootstrap-token-{id}")
}
