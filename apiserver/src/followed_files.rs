//! Detects changes to certificate, key and configuration files.
//!
//! One task looks at their stamps, so that no request has to.

use std::path::PathBuf;

use balsa_base::reloading_cert::{Stamp, stamp};
use tokio_util::sync::CancellationToken;

use crate::limits;

/// The default follows nothing.
#[derive(Default)]
pub struct FollowedFiles {
    paths: Vec<PathBuf>,
    seen: Vec<Option<Stamp>>,
}

impl FollowedFiles {
    /// Make it before the files are read for the first time: a change in between is then seen twice, never missed.
    pub fn new(paths: impl IntoIterator<Item = PathBuf>) -> FollowedFiles {
        let paths: Vec<PathBuf> = paths.into_iter().collect();
        let seen = paths.iter().map(|path| stamp(path)).collect();
        FollowedFiles { paths, seen }
    }

    pub fn paths(&self) -> &[PathBuf] {
        &self.paths
    }

    /// Waits until one of them has changed. None: the server shuts down.
    pub async fn changed(&mut self, shutdown: &CancellationToken) -> Option<()> {
        if self.paths.is_empty() {
            shutdown.cancelled().await;
            return None;
        }
        loop {
            tokio::select! {
                () = balsa_base::tick::next(limits::FILE_CHECK_INTERVAL) => {}
                () = shutdown.cancelled() => return None,
            }
            let paths = self.paths.clone();
            let look = move || paths.iter().map(|path| stamp(path)).collect::<Vec<_>>();
            let now = shutdown.run_until_cancelled(balsa_base::task::spawn_blocking(look)).await?.ok()?;
            if now != self.seen {
                self.seen = now;
                return Some(());
            }
        }
    }
}
