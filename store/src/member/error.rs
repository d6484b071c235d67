//! The errors that stop a member.

use std::io;
use std::path::PathBuf;

use crate::auth::jwt::JwtError;
use crate::consensus::{self, log_store};
use crate::data_dir::ForeignData;
use crate::maintenance::corruption::Inconsistent;
use crate::membership::join::JoinError;
use crate::net::ports::PortError;
use crate::net::tls::TlsError;

/// Why a member does not start, or cannot go on. One sentence each, with the cause behind it.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    ForeignData(#[from] ForeignData),
    #[error(transparent)]
    Ports(#[from] PortError),
    #[error("--auth-token is not usable")]
    AuthToken(#[from] JwtError),
    #[error("TLS is not usable")]
    Tls(#[from] TlsError),
    #[error("the data directory {path} is not usable")]
    DataDir { path: PathBuf, source: io::Error },
    #[error("the data directory {path} is in use by another process")]
    DataDirInUse { path: PathBuf },
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error("the log does not take the entries of --force-new-cluster")]
    ForceNewCluster(#[source] io::Error),
    #[error(transparent)]
    Log(#[from] log_store::OpenError),
    #[error(
        "the data directory {path} holds a state but no raft log: bring the folder wal back, or replace this member"
    )]
    LogMissing { path: PathBuf },
    #[error(
        "the data directory {path} is of a member that has run before, and its raft log and state are gone: bring the folders wal and state back, or remove this member from the cluster and add it again with an empty data directory"
    )]
    EverythingMissing { path: PathBuf },
    #[error(transparent)]
    Backend(#[from] crate::backend::BackendError),
    #[error(transparent)]
    State(#[from] crate::apply::OpenError),
    #[error(transparent)]
    Consensus(#[from] consensus::start::StartError),
    #[error("the thread of raft does not start")]
    RaftThread(#[source] io::Error),
    #[error(transparent)]
    Inconsistent(#[from] Inconsistent),
    #[error(
        "--advertise-peer-urls: another member is recorded at {urls}; update or remove that member first"
    )]
    PeerUrlTaken { urls: String },
    #[error("raft stopped: {reason}")]
    RaftStopped { reason: String },
}
