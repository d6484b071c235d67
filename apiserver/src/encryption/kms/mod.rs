//! A KMS v2 plugin: it keeps the key that encrypts our seeds, and we derive a key for each value from the present seed.
//!
//! ```text
//! value = k8s:enc:kms:v2:<plugin>: EncryptedObject{ encrypted seed, its key's id, info ‖ nonce ‖ data }
//! key of the value = HKDF-expand(seed, info)
//! ```
//! The plugin is asked for a new seed when its key's id changes, and to decrypt a seed that is not known yet. While it fails, the
//! present seed may write for [`limits::KMS_SEED_TTL`]; known seeds read for ever.

mod client;
mod seed;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use balsa_machinery::names::dns_subdomain;
use balsa_wire::kms::{DecryptRequest, EncryptResponse, EncryptedDekSourceType, EncryptedObject};
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::client::Plugin;
use self::seed::Seed;
use super::{EncryptionError, Opened};
use crate::limits;

pub struct Kms {
    name: String,
    /// `k8s:enc:kms:v2:<name>:`
    prefix: String,
    plugin: Plugin,
    /// What writes; None until the plugin has answered for the first time.
    present: ArcSwapOption<Present>,
    /// By their encrypted form.
    known: Mutex<HashMap<Bytes, Arc<Seed>>>,
    checked: tokio::sync::Mutex<Checked>,
}

struct Present {
    seed: Arc<Seed>,
    /// Without data.
    envelope: EncryptedObject,
    expires: Instant,
}

/// The last outcome of asking the plugin how it is.
#[derive(Default)]
struct Checked {
    outcome: Option<(Instant, Result<(), String>)>,
    /// A plugin must keep to the version of its first answer.
    version: String,
}

/// The path of `unix:///run/kms.sock`; with `@` in front, of an abstract socket.
pub fn socket_of(endpoint: &str) -> Option<PathBuf> {
    let path = endpoint.strip_prefix("unix://")?;
    let path = if path.starts_with("/@") { &path[1..] } else { path };
    (!path.is_empty()).then(|| path.into())
}

impl Kms {
    pub fn new(name: &str, socket: &Path, timeout: Duration) -> Kms {
        Kms {
            name: name.to_owned(),
            prefix: format!("k8s:enc:kms:v2:{name}:"),
            plugin: Plugin::new(socket, timeout),
            present: ArcSwapOption::empty(),
            known: Mutex::default(),
            checked: tokio::sync::Mutex::default(),
        }
    }

    pub fn seal(&self, place: &[u8], value: &[u8]) -> Result<Bytes, EncryptionError> {
        let refused = |why: &str| EncryptionError::Seal(format!("KMS provider {}: {why}", self.name));
        let present = self.present.load();
        let present = present.as_ref().ok_or_else(|| refused("the plugin has not answered yet"))?;
        if present.expires < Instant::now() {
            return Err(refused("the plugin has not answered for too long"));
        }
        let data = present.seed.seal(place, value).map_err(|error| refused(&error.to_string()))?;
        let object = EncryptedObject { encrypted_data: data.into(), ..present.envelope.clone() };
        let mut sealed = Vec::with_capacity(self.prefix.len() + object.encoded_len());
        sealed.extend_from_slice(self.prefix.as_bytes());
        object.encode(&mut sealed).expect("a vector grows");
        Ok(sealed.into())
    }

    pub async fn open(&self, place: &[u8], value: &Bytes) -> Result<Option<Opened>, EncryptionError> {
        if !value.starts_with(self.prefix.as_bytes()) {
            return Ok(None);
        }
        let Ok(mut object) = EncryptedObject::decode(value.slice(self.prefix.len()..)) else {
            return Ok(None);
        };
        let data = std::mem::take(&mut object.encrypted_data);
        let Some(seed) = self.seed_of(&object).await? else { return Ok(None) };
        let Some(value) = seed.open(place, &data) else { return Ok(None) };
        let present = self.present.load();
        let is_present = present.as_ref().is_some_and(|present| {
            let envelope = &present.envelope;
            (&envelope.key_id, envelope.encrypted_dek_source_type)
                == (&object.key_id, object.encrypted_dek_source_type)
        });
        Ok(Some(Opened { value: value.into(), is_stale: !is_present }))
    }

    /// None: the plugin says that it is none of its own.
    async fn seed_of(&self, envelope: &EncryptedObject) -> Result<Option<Arc<Seed>>, EncryptionError> {
        let id = identity_of(envelope);
        if let Some(seed) = self.known.lock().get(&id) {
            return Ok(Some(seed.clone()));
        }
        let request = DecryptRequest {
            ciphertext: envelope.encrypted_dek_source.clone(),
            uid: uuid::Uuid::new_v4().to_string(),
            key_id: envelope.key_id.clone(),
            annotations: envelope.annotations.clone(),
        };
        let plain = match self.plugin.decrypt(request).await {
            Ok(plain) => plain,
            Err(status) if client::is_passing(&status) => {
                return Err(EncryptionError::Plugin(format!("{}: {}", self.name, status.message())));
            }
            Err(status) => {
                let (plugin, why) = (&self.name, status.message());
                tracing::error!(plugin, why, "a KMS plugin refuses to decrypt a key");
                return Ok(None);
            }
        };
        let kind = EncryptedDekSourceType::try_from(envelope.encrypted_dek_source_type);
        let Some(seed) = kind.ok().and_then(|kind| Seed::new(kind, &plain)) else { return Ok(None) };
        let seed = Arc::new(seed);
        self.keep(id, &seed);
        Ok(Some(seed))
    }

    fn keep(&self, id: Bytes, seed: &Arc<Seed>) {
        let mut known = self.known.lock();
        // One for each start of a server and change of its key: forgetting them all costs a question each.
        if known.len() >= limits::KMS_SEEDS {
            known.clear();
        }
        known.insert(id, seed.clone());
    }

    /// Keeps the seed and what is known of the plugin's health up to date.
    pub async fn follow(self: Arc<Self>, end: CancellationToken) {
        loop {
            let pause = match self.check().await {
                Ok(()) => limits::KMS_INTERVAL,
                Err(why) => {
                    tracing::warn!(why, "a KMS plugin is not healthy");
                    limits::KMS_RETRY
                }
            };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = end.cancelled() => return,
            }
        }
    }

    /// How the plugin is, asked again only after a while.
    pub async fn check(&self) -> Result<(), String> {
        let mut checked = self.checked.lock().await;
        if let Some((at, outcome)) = &checked.outcome {
            let lasts = if outcome.is_ok() { limits::KMS_HEALTHY_TTL } else { limits::KMS_UNHEALTHY_TTL };
            if at.elapsed() < lasts {
                return outcome.clone();
            }
        }
        let outcome = self.look(&mut checked.version).await;
        let outcome =
            outcome.map_err(|why| format!("kmsv2 Provider {} is not healthy, error: {why}", self.name));
        checked.outcome = Some((Instant::now(), outcome.clone()));
        outcome
    }

    async fn look(&self, version: &mut String) -> Result<(), String> {
        let asked = Instant::now();
        let status = self.plugin.status().await.map_err(|status| status.message().to_owned())?;
        if status.healthz != "ok" {
            return Err(format!("got unexpected healthz status: {}", status.healthz));
        }
        if !matches!(status.version.as_str(), "v2" | "v2beta1") {
            return Err(format!("expected KMSv2 API version v2, got {}", status.version));
        }
        if version.is_empty() {
            version.clone_from(&status.version);
        }
        if *version != status.version {
            let got = &status.version;
            return Err(format!(
                "KMSv2 API version should not change after the initial status response version {version}, got {got}"
            ));
        }
        check_key_id(&status.key_id)?;
        let expires = asked + limits::KMS_SEED_TTL;
        let present = self.present.load_full().filter(|present| present.envelope.key_id == status.key_id);
        let present = match present {
            Some(present) => {
                Present { seed: present.seed.clone(), envelope: present.envelope.clone(), expires }
            }
            None => self.renewed(&status.key_id, expires).await?,
        };
        self.present.store(Some(Arc::new(present)));
        Ok(())
    }

    /// A new seed, encrypted by the plugin's present key.
    async fn renewed(&self, key_id: &str, expires: Instant) -> Result<Present, String> {
        let plain = seed::random().map_err(|error| error.to_string())?;
        let sealed = self.plugin.encrypt(&plain).await.map_err(|status| status.message().to_owned())?;
        check(&sealed)?;
        if sealed.key_id != key_id {
            return Err("failed to rotate DEK: the plugin encrypts with another key than it says".to_owned());
        }
        let kind = EncryptedDekSourceType::HkdfSha256XnonceAesGcmSeed;
        let envelope = EncryptedObject {
            encrypted_data: Bytes::new(),
            key_id: sealed.key_id,
            encrypted_dek_source: sealed.ciphertext,
            annotations: sealed.annotations,
            encrypted_dek_source_type: kind.into(),
        };
        let seed = Arc::new(Seed::new(kind, &plain).ok_or("the seed has a wrong length")?);
        self.keep(identity_of(&envelope), &seed);
        tracing::info!(plugin = self.name, "a new key encrypts what is written");
        Ok(Present { seed, envelope, expires })
    }
}

/// The same for the same encrypted seed. Annotations are kept in the order of their names.
fn identity_of(envelope: &EncryptedObject) -> Bytes {
    envelope.encode_to_vec().into()
}

fn check_key_id(id: &str) -> Result<(), String> {
    match id.len() {
        0 => Err("keyID is empty".to_owned()),
        bytes if bytes > 1024 => Err(format!("keyID is {bytes} bytes, which exceeds the max size of 1024")),
        _ => Ok(()),
    }
}

/// What the protocol asks of a plugin, since all of it is stored with every value.
fn check(sealed: &EncryptResponse) -> Result<(), String> {
    check_key_id(&sealed.key_id)?;
    let bytes = sealed.ciphertext.len();
    if bytes == 0 || bytes > 1024 {
        return Err(format!("encrypted DEK source is {bytes} bytes, and must have 1 to 1024"));
    }
    let sizes = sealed.annotations.iter().map(|(key, value)| key.len() + value.len());
    if sizes.sum::<usize>() > 32 * 1024 {
        return Err("total size of annotations exceeds the max size of 32768".to_owned());
    }
    let wrong = sealed.annotations.keys().find(|key| !key.contains('.') || !dns_subdomain(key).is_empty());
    wrong.map_or(Ok(()), |key| Err(format!("annotation {key:?} is no fully qualified domain name")))
}
