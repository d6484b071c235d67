//! Clients that the CA vouches for, except those on a revocation list, which is read again when its file changes.
//!
//! Looked at with every handshake: one `stat` call. While a changed list cannot be read the old one stays, so revoked
//! certificates stay revoked. Stock etcd reads the list with every connection.

use std::path::PathBuf;
use std::sync::Arc;

use arc_swap::ArcSwap;
use balsa_base::client_cert::{Authority, ClientVerifier};
use balsa_base::reloading_cert::{Stamp, stamp};

use super::TlsError;
use super::files;

#[derive(Debug)]
pub struct UnrevokedClients {
    list: PathBuf,
    authority: Authority,
    current: ArcSwap<Loaded>,
}

#[derive(Debug)]
struct Loaded {
    stamp: Option<Stamp>,
    verifier: Arc<ClientVerifier>,
}

impl UnrevokedClients {
    pub fn open(list: PathBuf, authority: Authority) -> Result<Self, TlsError> {
        let stamp = stamp(&list);
        let verifier = Arc::new(authority.verifier(files::revocations(&list)?)?);
        let current = ArcSwap::from_pointee(Loaded { stamp, verifier });
        Ok(UnrevokedClients { list, authority, current })
    }

    fn load(&self) -> Result<Arc<ClientVerifier>, TlsError> {
        Ok(Arc::new(self.authority.verifier(files::revocations(&self.list)?)?))
    }

    /// Verifies with the list as it is now.
    pub fn verifier(&self) -> Arc<ClientVerifier> {
        let stamp = stamp(&self.list);
        let current = self.current.load();
        if current.stamp == stamp {
            return current.verifier.clone();
        }
        match self.load() {
            Ok(verifier) => {
                tracing::info!(path = %self.list.display(), "a changed revocation list is in use");
                self.current.store(Arc::new(Loaded { stamp, verifier: verifier.clone() }));
                verifier
            }
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(path = %self.list.display(), error, "a changed revocation list is not usable yet");
                current.verifier.clone()
            }
        }
    }
}
