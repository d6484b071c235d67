//! Replaces a member that has lost or damaged its data with a new one on the same machine.
//!
//! 1. The member asks the leader for a new id (`request`).
//! 2. The leader checks that a majority agrees without it, and replaces the id in one command (`service`).
//! 3. The member sets its directory aside, and starts on an empty one (`directory`).
//! 4. Raft treats it as a learner until it has caught up, like any added member. No forgotten vote counts, because the id is new.
//!
//! Each step can be repeated after a crash.

pub(crate) mod directory;
pub(crate) mod known_peers;
mod request;
pub(crate) mod service;

use std::io;
use std::path::{Path, PathBuf};

pub use self::request::request_new_ids;
use crate::config::{Config, Settings};
use crate::consensus::peers::Dialer;
use crate::consensus::rollback::quarantine;
use crate::consensus::wal::{Disk, HostDisk};
use crate::limits::MAX_SET_ASIDE;
use crate::membership::id_file;
use crate::net::connect::Connector;
use crate::net::tls::{self, TlsError};

#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    #[error("it knows no other member")]
    Alone,
    #[error("{0}")]
    Refused(String),
    #[error("no healthy majority of the other members answered ({0})")]
    NoMajority(String),
    #[error(
        "it was repaired {MAX_SET_ASIDE} times already: check its disk, and delete {0}/member.replaced-by-*"
    )]
    TooOften(PathBuf),
    #[error(
        "{0} is on another mount than the data directory, so it cannot be set aside: replace the member by hand"
    )]
    Mounted(PathBuf),
    #[error("its data directory cannot be set aside")]
    Directory(#[from] io::Error),
    #[error("TLS is not usable")]
    Tls(#[from] TlsError),
}

/// Whether the member's quarantine allows a repair. `None` if it is not quarantined.
pub fn is_allowed_by_quarantine(disk: &dyn Disk, config: &Config) -> io::Result<Option<bool>> {
    Ok(quarantine::recorded(disk, &config.data_dir.join("member"))?.map(|cause| cause.is_replaceable))
}

/// It continues "the member is quarantined, because".
pub fn quarantine_cause(data_dir: &Path) -> io::Result<Option<String>> {
    Ok(quarantine::recorded(&HostDisk, &data_dir.join("member"))?.map(|cause| cause.text))
}

/// The member must not be running. Its next start joins the cluster.
pub async fn run(settings: &Settings) -> Result<(), RepairError> {
    let config = &settings.config;
    if directory::count_set_aside(&config.data_dir)? >= MAX_SET_ASIDE {
        return Err(RepairError::TooOften(config.data_dir.clone()));
    }
    if let Some(path) = directory::on_another_mount(&config.data_dir)? {
        return Err(RepairError::Mounted(path));
    }
    let old_ids = match id_file::read(&config.data_dir.join("member")) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
        found => found?.map(|found| found.ids),
    };
    let connector = Connector { tls: tls::connector_config(&config.peer_tls, &config.tls)? };
    let ids =
        request_new_ids(config, old_ids, Dialer::Machine(connector), &known_peers::all(settings)).await?;
    Ok(directory::replace(&config.data_dir, ids)?)
}
