//! Follows the file of the clients' CA, so that a new CA needs no restart.

use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::tls_choice::TlsChoice;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;

use super::tls::{self, Identity};
use crate::limits;

pub(super) struct Acceptor {
    pub file: Option<PathBuf>,
    identity: Identity,
    policy: TlsChoice,
    current: TlsAcceptor,
    next_look: Instant,
}

impl Acceptor {
    pub fn new(identity: Identity, policy: TlsChoice) -> Result<Self, tls::Error> {
        let current = Arc::new(tls::restricted_config(&identity, &policy)?).into();
        Ok(Self { file: None, identity, policy, current, next_look: Instant::now() })
    }

    pub async fn current(&mut self) -> TlsAcceptor {
        if let Some(file) = self.file.clone().filter(|_| Instant::now() >= self.next_look) {
            self.next_look = Instant::now() + limits::CLIENT_CA_LOOK;
            if let Err(error) = self.reload(file).await {
                tracing::warn!(%error, "the former client CA stays in use");
            }
        }
        self.current.clone()
    }

    async fn reload(&mut self, path: PathBuf) -> Result<(), tls::Error> {
        let pem = tokio::fs::read(&path).await.map_err(|source| tls::Error::Read { path, source })?;
        let identity = Identity { client_ca_pem: Some(pem), files: self.identity.files.clone() };
        if identity.client_ca_pem != self.identity.client_ca_pem {
            self.current = Arc::new(tls::restricted_config(&identity, &self.policy)?).into();
            self.identity = identity;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_changed_file_is_used_unless_it_is_broken() {
        let folder = tempfile::tempdir().unwrap();
        let (file, (pem, _)) = (folder.path().join("ca"), tls::self_signed(folder.path(), "a", &[]).unwrap());
        let identity = Identity { files: tls::own_files(folder.path()), client_ca_pem: None };
        let mut acceptor =
            Acceptor { file: Some(file.clone()), ..Acceptor::new(identity, TlsChoice::default()).unwrap() };
        for (content, changes) in [(&pem[..], true), (&pem[..], false), (b"", false)] {
            let former = acceptor.current.clone();
            std::fs::write(&file, content).unwrap();
            tokio::time::advance(limits::CLIENT_CA_LOOK).await;
            assert_eq!(!Arc::ptr_eq(former.config(), acceptor.current().await.config()), changes);
        }
    }
}
