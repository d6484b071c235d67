//! Keeps the connections to etcd in line with a list of servers that changes, and with certificates that are renewed.

use std::path::PathBuf;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::members::Reconnect;
use super::{EtcdConfig, EtcdTls, Store, connect};
use crate::config_error::{ConfigError, read};
use crate::followed_files::FollowedFiles;

/// The files of `--etcd-cafile`, `--etcd-certfile` and `--etcd-keyfile`.
#[derive(Default)]
pub struct EtcdFiles {
    ca: Option<PathBuf>,
    pair: Option<(PathBuf, PathBuf)>,
    followed: FollowedFiles,
}

impl EtcdFiles {
    /// `pair` is the certificate and its key.
    pub fn new(ca: Option<PathBuf>, pair: Option<(PathBuf, PathBuf)>) -> Self {
        let paths = ca.iter().chain(pair.iter().flat_map(|(cert, key)| [cert, key]));
        Self { followed: FollowedFiles::new(paths.cloned()), ca, pair }
    }

    /// Follows the same files, for another store.
    pub(crate) fn again(&self) -> Self {
        Self::new(self.ca.clone(), self.pair.clone())
    }

    pub fn read(&self) -> Result<Option<EtcdTls>, ConfigError> {
        let ca_pem = self.ca.as_deref().map(read).transpose()?.map(String::into_bytes);
        let identity_pem = match &self.pair {
            Some((cert, key)) => Some((read(cert)?.into_bytes(), read(key)?.into_bytes())),
            None => None,
        };
        Ok((ca_pem.is_some() || identity_pem.is_some()).then_some(EtcdTls { ca_pem, identity_pem }))
    }
}

impl Store {
    /// Runs until `shutdown`. `config` is what the store was connected with. Unusable news change nothing.
    pub async fn follow(
        self,
        mut config: EtcdConfig,
        mut files: EtcdFiles,
        mut servers: Option<watch::Receiver<Vec<String>>>,
        shutdown: CancellationToken,
    ) {
        servers.iter_mut().for_each(watch::Receiver::mark_changed);
        loop {
            let (new, reconnect) = tokio::select! {
                Some(servers) = next_list(&mut servers) => (EtcdConfig { servers, ..config.clone() }, Reconnect::New),
                changed = files.followed.changed(&shutdown) => match changed.map(|()| files.read()) {
                    Some(Ok(tls)) => (EtcdConfig { tls, ..config.clone() }, Reconnect::All),
                    Some(Err(error)) => {
                        tracing::warn!(%error, "the changed certificates for etcd are not usable yet");
                        continue;
                    }
                    None => return,
                },
            };
            match connect::endpoints(&new) {
                Ok(endpoints) => {
                    self.members.replace(endpoints, reconnect);
                    config = new;
                }
                Err(error) => tracing::warn!(%error, "the changed settings for etcd are not usable yet"),
            }
        }
    }
}

/// Returns the next list that is not empty, or None if no more will come.
async fn next_list(servers: &mut Option<watch::Receiver<Vec<String>>>) -> Option<Vec<String>> {
    let servers = servers.as_mut()?;
    servers.changed().await.ok()?;
    servers.wait_for(|list| !list.is_empty()).await.ok().map(|list| list.clone())
}
