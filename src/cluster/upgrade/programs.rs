//! The folder `programs/` of a data directory: each kept program as `DIGEST/balsa`, and `selection.json`.
//!
//! A program is whole and synced before it has its name, and before the selection names it.

use std::ffi::OsString;
use std::fs::{DirBuilder, File, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use balsa_apiserver::pki::write_private;
use balsa_base::blocking::in_place;
use nix::fcntl::{Flock, FlockArg};
use serde::{Deserialize, Serialize};

use crate::cluster::machines::digest::Digest;
use crate::host::layout::Layout;

pub struct Programs {
    dir: PathBuf,
}

/// Every later release must be able to read this, and to write it for this one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Selection {
    /// `None` until the first upgrade. A change makes the running process restart.
    pub current: Option<Digest>,
    /// The program that the machine runs until its first upgrade.
    pub first: Option<Digest>,
    /// The program from before the unfinished upgrade.
    pub previous: Option<Digest>,
    pub earlier: Option<Earlier>,
    /// Whether `--back` made this selection. Repeating that command then succeeds.
    pub has_gone_back: bool,
}

/// A release without `balsa upgrade`. It reads no configuration file, so it gets the command line that it had.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Earlier {
    pub program: Digest,
    pub arguments: Vec<OsString>,
    pub directory: PathBuf,
}

impl Selection {
    /// The machine's program. Without one, the program that is called runs.
    pub fn program(&self) -> Option<&Digest> {
        self.current.as_ref().or(self.first.as_ref())
    }

    pub fn has_earlier_previous(&self) -> bool {
        self.earlier.as_ref().is_some_and(|earlier| Some(&earlier.program) == self.previous.as_ref())
    }
}

impl Programs {
    pub fn of(layout: &Layout) -> Self {
        Self { dir: layout.programs_dir() }
    }

    pub fn path(&self, program: &Digest) -> PathBuf {
        self.dir.join(format!("{program}/balsa"))
    }

    pub fn selection_file(&self) -> PathBuf {
        self.dir.join("selection.json")
    }

    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    pub fn selection(&self) -> Result<Selection> {
        let path = self.selection_file();
        match in_place(|| std::fs::read(&path)) {
            Ok(text) => {
                serde_json::from_slice(&text).with_context(|| format!("{} is damaged", path.display()))
            }
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                Ok(Selection::default())
            }
            Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
        }
    }

    /// Creates the folder. A caller of the functions below holds this lock.
    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    pub fn lock(&self) -> Result<Flock<File>> {
        let create = || DirBuilder::new().recursive(true).mode(0o700).create(&self.dir);
        let folder = in_place(|| create().and_then(|()| File::open(&self.dir)))
            .with_context(|| format!("open {}, which needs root", self.dir.display()))?;
        Flock::lock(folder, FlockArg::LockExclusiveNonblock)
            .map_err(|_| anyhow!("another balsa upgrade is changing this machine: wait for its end"))
    }

    /// Waits while the machine copies a program: after its first start, or on the order of an interrupted command.
    pub async fn lock_patiently(&self, timeout: std::time::Duration) -> Result<Flock<File>> {
        crate::host::retry::retry(timeout.max(super::GRACE), async || self.lock()).await
    }

    /// An earlier release keeps a copy of the certificates here during a trial run.
    fn trial_dir(&self) -> PathBuf {
        self.dir.join("trial")
    }

    pub fn select(&self, selection: &Selection) -> Result<()> {
        Ok(write_private(&self.selection_file(), &serde_json::to_string(selection)?)?)
    }

    /// Whether the program is here and undamaged.
    pub async fn has(&self, program: &Digest) -> bool {
        Digest::of(&self.path(program)).await.is_ok_and(|found| found == *program)
    }

    /// Copies a program into the folder.
    pub async fn keep(&self, source: &Path) -> Result<Digest> {
        let program = Digest::of(source).await?;
        if !self.has(&program).await {
            let copied = tokio::fs::copy(source, self.incoming()).await;
            self.adopt(&program, copied.map(drop).map_err(Into::into)).await?;
        }
        Ok(program)
    }

    /// A new program is written here, and then adopted.
    pub fn incoming(&self) -> PathBuf {
        self.dir.join("incoming")
    }

    /// Gives the incoming file its name if it was `written` and has this digest, and deletes it otherwise.
    pub async fn adopt(&self, program: &Digest, written: Result<()>) -> Result<()> {
        let (incoming, path) = (self.incoming(), self.path(program));
        let adopted = async {
            written?;
            ensure!(Digest::of(&incoming).await? == *program, "the copy has another digest");
            tokio::fs::create_dir_all(self.dir.join(program.to_string())).await?;
            install(&incoming, &path).await
        };
        let adopted = adopted.await;
        if adopted.is_err() {
            // A partial file must not fill the store's disk.
            drop(tokio::fs::remove_file(&incoming).await);
        }
        adopted.with_context(|| format!("keep the program {program:.8} in {}", self.dir.display()))
    }

    /// Takes the output of a process that an upgrade started in the background.
    pub fn log_file(&self) -> PathBuf {
        self.dir.join("balsa.log")
    }

    /// Deletes the files of upgrades, and the folder if it holds nothing else.
    #[expect(clippy::disallowed_methods, reason = "a command: no server shares its threads")]
    pub fn wipe(&self) -> Result<()> {
        if self.dir.is_dir() {
            let files = [self.selection_file(), self.incoming(), self.log_file()];
            files.iter().filter(|file| file.exists()).try_for_each(std::fs::remove_file)?;
            crate::host::presence::if_found(std::fs::remove_dir_all(self.trial_dir()))?;
            self.prune(None)?;
            drop(std::fs::remove_dir(&self.dir));
        }
        Ok(())
    }

    /// Deletes all programs but `kept`.
    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    pub fn prune(&self, kept: Option<&Digest>) -> Result<()> {
        for entry in in_place(|| std::fs::read_dir(&self.dir))? {
            let entry = entry?;
            if Digest::try_from(entry.file_name().display().to_string())
                .is_ok_and(|program| Some(&program) != kept)
            {
                in_place(|| std::fs::remove_dir_all(entry.path()))
                    .with_context(|| format!("remove {}", entry.path().display()))?;
            }
        }
        Ok(())
    }
}

/// Makes a file executable and renames it, durably.
pub async fn install(file: &Path, path: &Path) -> Result<()> {
    tokio::fs::set_permissions(file, Permissions::from_mode(0o755)).await?;
    balsa_base::atomic_file::commit_async(file, path).await?;
    // The program's folder and `programs/` may both be new.
    for folder in path.ancestors().skip(2).take(2) {
        tokio::fs::File::open(folder).await?.sync_all().await?;
    }
    Ok(())
}
