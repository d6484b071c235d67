//! Reads the file again while the server runs, for keys that rotate.

use std::path::PathBuf;

use tokio_util::sync::CancellationToken;

use super::{Encryption, Rules, file};
use crate::limits;

/// Takes over a changed file as soon as it is valid and its plugins are healthy; until then the old rules stay.
pub struct Reloader {
    pub encryption: Encryption,
    pub path: PathBuf,
}

impl Reloader {
    pub async fn run(self, shutdown: CancellationToken) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(limits::ENCRYPTION_RELOAD_INTERVAL) => {}
                () = shutdown.cancelled() => return,
            }
            match self.reload().await {
                Ok(true) => tracing::info!("the encryption configuration has changed"),
                Ok(false) => {}
                Err(why) => tracing::error!(why, "the encryption configuration stays as it was"),
            }
        }
    }

    /// Whether anything has changed.
    pub(super) async fn reload(&self) -> Result<bool, String> {
        let present = &self.encryption.0.rules;
        let read = tokio::fs::read(&self.path).await.map_err(|error| error.to_string())?;
        if file::digest(&read) == present.load().digest {
            return Ok(false);
        }
        let rules = file::Rules::parse(&read).map_err(|errors| errors.join(", "))?;
        let rules = Rules::start(rules).await;
        rules.check_plugins().await?;
        present.store(rules.into());
        self.encryption.0.changed.notify_one();
        Ok(true)
    }
}
