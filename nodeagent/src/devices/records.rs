//! Each pod's assignments, in memory and in `pods/UID/devices.json`. The file leaves with the pod, also with an orphan.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::claims::ClaimUse;
use super::wire::v1beta1::Edits;
use crate::error::Error;
use crate::placement::Seat;
use crate::pod::paths::Paths;
use crate::state_file;
use crate::volume::locks::{Held, Locks};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Record {
    /// One for each container, or none.
    pub seats: Vec<Seat>,
    /// The plugins' answers to Allocate, by container.
    pub edits: BTreeMap<String, Vec<Edits>>,
    pub claims: Vec<ClaimUse>,
}

type ByUid = BTreeMap<String, Arc<Record>>;

pub struct Records {
    paths: Paths,
    all: watch::Sender<ByUid>,
    locks: Locks,
}

/// The right to change one pod's record.
pub struct Locked<'a> {
    records: &'a Records,
    pub uid: &'a str,
    held: Held,
}

impl Record {
    pub fn seat(&self, container: &str) -> Option<&Seat> {
        self.seats.iter().find(|seat| seat.container == container)
    }
}

impl Records {
    pub fn new(paths: Paths) -> Self {
        Self { paths, all: watch::Sender::default(), locks: Locks::default() }
    }

    /// Blocks.
    pub fn load(&self) -> Result<(), Error> {
        for uid in
            self.paths.try_pod_uids().map_err(|source| Error::Read { path: self.paths.pods(), source })?
        {
            if let Some(record) = state_file::read(&self.file(&uid), super::DRAIN)? {
                self.all.send_modify(|all| drop(all.insert(uid, Arc::new(record))));
            }
        }
        Ok(())
    }

    pub fn all(&self) -> ByUid {
        self.all.borrow().clone()
    }

    /// Empty for a pod without one.
    pub fn get(&self, uid: &str) -> Arc<Record> {
        self.all.borrow().get(uid).cloned().unwrap_or_default()
    }

    pub async fn until_one_is_unseated(&self, uids: &[String]) {
        let is_done =
            |all: &ByUid| uids.iter().any(|uid| all.get(uid).is_none_or(|record| record.seats.is_empty()));
        self.all.subscribe().wait_for(is_done).await.ok();
    }

    pub async fn lock<'a>(&'a self, uid: &'a str) -> Locked<'a> {
        Locked { records: self, uid, held: self.locks.hold(uid).await }
    }

    fn file(&self, uid: &str) -> PathBuf {
        self.paths.pod(uid).join("devices.json")
    }
}

impl Locked<'_> {
    /// Changes only the memory. That is enough for a release, which is repeated after a crash and must work on a full disk.
    pub fn edit(&self, change: impl FnOnce(&mut Record)) {
        self.records
            .all
            .send_modify(|all| change(Arc::make_mut(all.entry(self.uid.to_owned()).or_default())));
    }

    /// Also writes the file, and takes the change back if that fails.
    pub async fn save(&self, change: impl FnOnce(&mut Record)) -> Result<(), String> {
        let before = self.records.get(self.uid);
        self.edit(change);
        let (file, record) = (self.records.file(self.uid), self.records.get(self.uid));
        let write = move || {
            state_file::write(&file, &*record).map_err(|error| format!("write {}: {error}", file.display()))
        };
        self.held.blocking(write).await.inspect_err(|_| self.edit(|record| record.clone_from(&before)))
    }

    pub async fn remove(self) -> Result<(), String> {
        let file = self.records.file(self.uid);
        #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
        let remove = move || match std::fs::remove_file(&file) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(format!("remove {}: {error}", file.display()))
            }
            _ => Ok(()),
        };
        self.held.blocking(remove).await?;
        self.records.all.send_modify(|all| drop(all.remove(self.uid)));
        Ok(())
    }
}
