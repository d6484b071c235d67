//! The keys that encrypt Secrets in the store, and the API server's EncryptionConfiguration for them.

use std::fmt;
use std::path::PathBuf;

use anyhow::Result;
use balsa_apiserver::pki::write_private;
use data_encoding::BASE64;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::identity::random_word;
use crate::host::layout::Layout;

/// The API server's flag for the file.
pub const FLAG: &str = "encryption-provider-config";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Keyring {
    /// The newest comes last. All of them decrypt.
    pub keys: Vec<Key>,
    /// The name of the key that encrypts. With `None`, Secrets are written in clear.
    pub writer: Option<String>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Key {
    pub name: String,
    secret: String,
}

impl Key {
    pub fn generate() -> Self {
        let name = format!("{}-{}", Timestamp::now().strftime("%Y%m%d"), random_word(6));
        Self { name, secret: BASE64.encode(&rand::random::<[u8; 32]>()) }
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl Keyring {
    pub fn is_in_use(&self) -> bool {
        !self.keys.is_empty()
    }

    pub fn newest(&self) -> Option<String> {
        self.keys.last().map(|key| key.name.clone())
    }

    pub fn erase_secrets(&mut self) {
        self.keys.iter_mut().for_each(|key| key.secret.clear());
    }

    /// Each start writes the file anew. Unlike AES-GCM, secretbox has no limit on the writes with one key.
    pub fn write_provider_file(&self, layout: &Layout) -> Result<()> {
        if !self.is_in_use() {
            return Ok(());
        }
        let mut keys = self.keys.clone();
        keys.sort_by_key(|key| Some(&key.name) != self.writer.as_ref());
        let mut providers = [json!({ "secretbox": { "keys": keys } }), json!({ "identity": {} })];
        if self.writer.is_none() {
            providers.reverse();
        }
        let file = json!({
            "apiVersion": "apiserver.config.k8s.io/v1",
            "kind": "EncryptionConfiguration",
            "resources": [{ "resources": ["secrets"], "providers": providers }],
        });
        Ok(write_private(&provider_file(layout), &file.to_string())?)
    }
}

pub fn provider_file(layout: &Layout) -> PathBuf {
    layout.pki_file("secrets-encrypt.generated.json")
}
