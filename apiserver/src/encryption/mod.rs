//! Encrypts and decrypts stored values.
//!
//! In: an object's bytes and its key in the store. Out: the value that is stored, or an object read again. Byte-compatible with the
//! stock server given the same file (`EncryptionConfiguration` of apiserver.config.k8s.io/v1): a value begins with
//! `k8s:enc:<provider>:v1:<key name>:` (`k8s:enc:kms:v2:<plugin>:`), and where the cipher allows the key in the store is authenticated
//! with it, so that values cannot be exchanged. The first provider of a resource writes, all of them read.
//! Source: k8s.io/apiserver `storage/value/encrypt`, `server/options/encryptionconfig` (behaviour).

mod cipher;
mod file;
mod flags;
mod kms;
mod provider;
mod reload;

#[cfg(test)]
mod encryption_test;

use std::collections::HashMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use balsa_kinds::kinds;
use balsa_schema::error::GroupResource;
use bytes::Bytes;
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

use self::kms::Kms;
use self::provider::Provider;

pub use flags::{EncryptionArgs, EncryptionConfig};

/// Of every value that a provider has encrypted.
pub const ENCRYPTED: &[u8] = b"k8s:enc:";

#[derive(Debug, thiserror::Error)]
pub enum EncryptionError {
    #[error("failed to encrypt data: {0}")]
    Seal(String),
    /// For now: a plugin does not answer. What no key fits is no error here, and stays encrypted.
    #[error("failed to decrypt DEK, error: {0}")]
    Plugin(String),
}

/// A value as it is to be read.
#[derive(Debug, PartialEq)]
pub struct Opened {
    pub value: Bytes,
    /// Another provider or key writes today: the next write of the object replaces it, even if nothing else changes.
    pub is_stale: bool,
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Encryption(Arc<Inner>);

struct Inner {
    rules: ArcSwap<Rules>,
    /// Resources by the first parts of their keys in the store.
    resources: HashMap<&'static str, GroupResource>,
    /// The file has.
    changed: Notify,
}

/// What one version of the file says.
struct Rules {
    providers: HashMap<GroupResource, Vec<Arc<Provider>>>,
    plugins: Vec<Arc<Kms>>,
    /// Ends the tasks that follow the plugins, when the last request that uses them is done.
    _plugins_end: DropGuard,
    /// Of the file.
    digest: [u8; 32],
}

impl Encryption {
    async fn new(rules: file::Rules) -> Encryption {
        let rules = ArcSwap::from_pointee(Rules::start(rules).await);
        Encryption(Arc::new(Inner { rules, resources: resources(), changed: Notify::new() }))
    }

    /// `key` in the store, without the prefix of all keys being `path`, `pods/default/web`.
    pub fn seal(&self, path: &str, key: &str, value: Bytes) -> Result<Bytes, EncryptionError> {
        let rules = self.0.rules.load();
        let Some(first) = self.providers(&rules, path).and_then(|providers| providers.first()) else {
            return Ok(value);
        };
        first.seal(key.as_bytes(), value)
    }

    /// The value itself if no provider can read it.
    pub async fn open(&self, path: &str, key: &[u8], value: Bytes) -> Result<Opened, EncryptionError> {
        let rules = self.0.rules.load_full();
        let Some(providers) = self.providers(&rules, path) else {
            return Ok(Opened { value, is_stale: false });
        };
        for (at, provider) in providers.iter().enumerate() {
            if let Some(opened) = provider.open(key, &value).await? {
                return Ok(Opened { is_stale: opened.is_stale || at > 0, ..opened });
            }
        }
        Ok(Opened { value, is_stale: false })
    }

    /// Returns once after each change of the file.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    /// None: values of the resource are not encrypted.
    fn providers<'r>(&self, rules: &'r Rules, path: &str) -> Option<&'r [Arc<Provider>]> {
        let resource = self.resource(path)?;
        let named = |group: &str, plural: &str| rules.providers.get(&GroupResource::new(group, plural));
        let found = named(&resource.group, &resource.resource)
            .or_else(|| named(&resource.group, "*"))
            .or_else(|| named("*", "*"));
        found.map(Vec::as_slice)
    }

    /// Allocations and the like are no resources.
    fn resource(&self, path: &str) -> Option<GroupResource> {
        let mut slashes = path.match_indices('/').map(|(at, _)| at);
        let (first, second) = (slashes.next()?, slashes.next());
        let known = self.0.resources.get(&path[..first]);
        if let Some(known) = known.or_else(|| self.0.resources.get(&path[..second?])) {
            return Some(known.clone());
        }
        // `<group>/<plural>/…` of custom resources; groups have dots.
        let (group, plural) = path[..second?].split_once('/')?;
        group.contains('.').then(|| GroupResource::new(group, plural))
    }

    /// What is wrong with the plugins, if there are any.
    pub async fn check_plugins(&self) -> Result<(), String> {
        self.0.rules.load_full().check_plugins().await
    }

    /// Health checks name plugins only where there are any.
    pub fn has_plugins(&self) -> bool {
        !self.0.rules.load().plugins.is_empty()
    }
}

impl Rules {
    async fn start(rules: file::Rules) -> Rules {
        let end = CancellationToken::new();
        for plugin in &rules.plugins {
            // The first answer is waited for, so that a server beside a healthy plugin can write at once.
            if let Err(why) = plugin.check().await {
                tracing::warn!(why, "a KMS plugin is not healthy yet");
            }
            balsa_base::task::spawn(plugin.clone().follow(end.clone()));
        }
        Rules {
            providers: rules.providers,
            plugins: rules.plugins,
            _plugins_end: end.drop_guard(),
            digest: rules.digest,
        }
    }

    async fn check_plugins(&self) -> Result<(), String> {
        let mut complaints = Vec::new();
        for plugin in &self.plugins {
            complaints.extend(plugin.check().await.err());
        }
        if complaints.is_empty() { Ok(()) } else { Err(complaints.join("; ")) }
    }
}

/// Of resources that more than one group shows, the group that the stock server stores them by.
fn resources() -> HashMap<&'static str, GroupResource> {
    let mut found: HashMap<&'static str, GroupResource> = HashMap::new();
    for kind in kinds::known().all() {
        let Some(prefix) = kind.prefix() else { continue };
        let resource = GroupResource::new(&kind.group, &kind.plural);
        if kind.group.is_empty() {
            found.insert(prefix, resource);
        } else {
            found.entry(prefix).or_insert(resource);
        }
    }
    found
}
