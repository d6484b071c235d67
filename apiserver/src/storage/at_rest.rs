//! Values as they lie in the store, to values as they are, and back. Where nothing is encrypted this does nothing.

use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use super::StoreError;
use crate::encryption::Encryption;

#[derive(Clone, Default)]
pub(super) struct AtRest(Option<(Encryption, String)>);

impl AtRest {
    /// `prefix` of all keys.
    pub(super) fn new(encryption: Encryption, prefix: &str) -> AtRest {
        AtRest(Some((encryption, prefix.to_owned())))
    }

    pub(super) fn is_plain(&self) -> bool {
        self.0.is_none()
    }

    pub(super) async fn keys_changed(&self) {
        match &self.0 {
            Some((encryption, _)) => encryption.changed().await,
            None => std::future::pending().await,
        }
    }

    pub(super) async fn check_plugins(&self) -> Option<Result<(), String>> {
        let (encryption, _) = self.0.as_ref()?;
        if !encryption.has_plugins() {
            return None;
        }
        Some(encryption.check_plugins().await)
    }

    pub(super) fn seal(&self, key: &str, value: Bytes) -> Result<Bytes, StoreError> {
        let Some((encryption, prefix)) = &self.0 else { return Ok(value) };
        let Some(path) = key.strip_prefix(prefix.as_str()) else { return Ok(value) };
        encryption.seal(path, key, value).map_err(|error| StoreError::Other(error.to_string()))
    }

    /// Whether any of the values would be written in another way today.
    pub(super) async fn open(&self, kvs: &mut [KeyValue]) -> Result<bool, StoreError> {
        let mut is_stale = false;
        if !self.is_plain() {
            for kv in kvs {
                is_stale |= self.open_one(kv).await?;
            }
        }
        Ok(is_stale)
    }

    /// What no key fits stays as it is; its reader says so.
    pub(super) async fn open_one(&self, kv: &mut KeyValue) -> Result<bool, StoreError> {
        let Some((encryption, prefix)) = &self.0 else { return Ok(false) };
        let path = std::str::from_utf8(&kv.key).ok().and_then(|key| key.strip_prefix(prefix.as_str()));
        // Deletions and counts have no values.
        let Some(path) = path.filter(|_| !kv.value.is_empty()) else { return Ok(false) };
        let opened = Box::pin(encryption.open(path, &kv.key, kv.value.clone())).await;
        let opened = opened.map_err(|error| StoreError::Other(error.to_string()))?;
        kv.value = opened.value;
        Ok(opened.is_stale)
    }
}
