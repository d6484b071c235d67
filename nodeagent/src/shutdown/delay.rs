//! Raises logind's `InhibitDelayMaxSec`, which is 5 s by default, with a file that lasts until the next boot.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::fs;

use super::logind::Logind;
use crate::limits;

pub struct DelayFile {
    pub(super) folder: PathBuf,
    /// The first line, which proves that the file is this node's.
    heading: String,
}

/// The last name wins, and `unattended-upgrades` ships such a file too.
const NAME: &str = "zz-balsa.conf";

impl DelayFile {
    pub fn of(root_dir: &Path) -> Self {
        let heading = format!("# Written by the balsa node in {}\n", root_dir.display());
        Self { folder: "/run/systemd/logind.conf.d".into(), heading }
    }

    pub(super) async fn raise(&self, logind: &mut Logind, period: Duration) -> io::Result<()> {
        if logind.longest_delay().await? >= period {
            return Ok(());
        }
        fs::create_dir_all(&self.folder).await?;
        fs::write(
            self.folder.join(NAME),
            format!("{}[Login]\nInhibitDelayMaxSec={}\n", self.heading, period.as_secs()),
        )
        .await?;
        logind.reload().await?;
        for _ in 0..limits::LOGIND_RELOAD_LOOKS {
            if logind.longest_delay().await? >= period {
                return Ok(());
            }
            tokio::time::sleep(limits::LEAST_PAUSE).await;
        }
        Err(io::Error::other(format!("another file overrules {NAME}")))
    }

    pub async fn remove(&self) {
        let path = self.folder.join(NAME);
        if fs::read_to_string(&path).await.is_ok_and(|text| text.starts_with(&self.heading)) {
            fs::remove_file(path).await.ok();
        }
    }
}
