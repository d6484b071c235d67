//! Calls with a token, to a server that must prove itself with the discovered CA first.

use std::time::Duration;

use anyhow::{Result, anyhow};
use balsa_client::{Client, ClientConfig, Credential, Error};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::discovery::{Discovered, discover};
use crate::cluster::machines::leaves::APISERVER_NAME;
use crate::cluster::machines::protocol;
use crate::cluster::token::text::Token;

/// Covers an election in the store.
const PATIENCE: Duration = Duration::from_secs(20);
/// An apiserver reads tokens from its cache, which may lag behind a new one.
const TOKEN_PATIENCE: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(200);

pub struct Session {
    pub token: Token,
    pub discovered: Discovered,
    opened: Instant,
    client: Client,
}

impl Session {
    pub async fn open(server: &str, token: Token) -> Result<Self> {
        let discovered = discover(server, &token.ca_hash).await?;
        let (ca_pem, credential) =
            (discovered.ca_pem.clone().into_bytes(), Credential::Token(token.bearer()));
        let mut config = ClientConfig::new(&format!("https://{server}"), ca_pem, credential, "balsa-join");
        config.tls_server_name = Some(APISERVER_NAME.into());
        Ok(Self { token, discovered, opened: Instant::now(), client: Client::new(config)? })
    }

    /// Repeats the call after a passing failure.
    pub async fn call<T: DeserializeOwned>(&self, route: &str, request: &impl Serialize) -> Result<T, Error> {
        let began = Instant::now();
        loop {
            match protocol::call(&self.client, route, request).await {
                Err(error) if began.elapsed() < self.patience_with(&error) => tokio::time::sleep(PAUSE).await,
                outcome => return outcome,
            }
        }
    }

    fn patience_with(&self, error: &Error) -> Duration {
        match error.code() {
            Some(401) if !self.has_expired() => TOKEN_PATIENCE,
            None | Some(409 | 429 | 500..) => PATIENCE,
            Some(_) => Duration::ZERO,
        }
    }

    fn has_expired(&self) -> bool {
        self.discovered.now.checked_add(self.opened.elapsed()).is_ok_and(|now| self.token.expires <= now)
    }

    pub fn explain(&self, error: &Error) -> anyhow::Error {
        match error.code() {
            Some(401) if self.has_expired() => {
                anyhow!("the token expired at {}: make a new one with balsa token create", self.token.expires)
            }
            Some(401) => {
                anyhow!("the token was deleted or is mistyped: make a new one with balsa token create")
            }
            _ if protocol::is_final(error) => anyhow!("{error}"),
            _ => anyhow!(
                "{error}; check balsa status on a control plane and this machine's clock, and run the line again"
            ),
        }
    }
}
