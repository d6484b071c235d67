//! The errors that stop a member.

use std::io;
use std::path::PathBuf;

use balsa_base::causes::with_causes;

use crate::auth::jwt::JwtError;
use crate::backend::BackendError;
use crate::consensus::{self, log_store, wal};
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
        "the data directory {path} holds a state but no raft log: bring the folder wal back, replace this member, or restore a snapshot if it was the only one"
    )]
    LogMissing { path: PathBuf },
    #[error(
        "the data directory {path} is of a member that has run before, and its raft log and state are gone: bring the folders wal and state back, or remove this member from the cluster and add it again with an empty data directory"
    )]
    EverythingMissing { path: PathBuf },
    #[error(transparent)]
    Backend(#[from] BackendError),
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

/// Raft and RocksDB pass on only the text of a cause. A disk that is full or refuses access has none of these.
const DAMAGE_TEXTS: [&str; 6] = [
    "Corruption:",
    "does not exist (create_if_missing",
    "IO error: No such file",
    "does not parse",
    "a live record is missing",
    "of the raft log is corrupt",
];

impl StartError {
    /// Whether the member's own data is missing or damaged.
    pub(crate) fn is_data_loss(&self) -> bool {
        use consensus::start::StartError as Raft;
        use wal::OpenError as Wal;
        let is_invalid = |error: &io::Error| error.kind() == io::ErrorKind::InvalidData;
        match self {
            Self::Join(JoinError::AlreadyBootstrapped(_))
            | Self::LogMissing { .. }
            | Self::EverythingMissing { .. }
            | Self::Backend(BackendError::NoPointer { .. })
            | Self::Consensus(Raft::LogMissing { .. } | Raft::StateMissing { .. })
            | Self::Log(log_store::OpenError::Wal(
                Wal::Damaged { .. } | Wal::MissingSegment { .. } | Wal::Hole { .. },
            )) => true,
            Self::DataDir { source, .. } => is_invalid(source),
            Self::Backend(BackendError::Open { source, .. })
                if source.downcast_ref().is_some_and(is_invalid) =>
            {
                true
            }
            // The file `id` is lost, and the flags give the id from before a repair.
            Self::Log(log_store::OpenError::Wal(Wal::ForeignIdentity { found, want })) => found.0 == want.0,
            Self::Backend(_) | Self::State(_) | Self::Consensus(_) | Self::RaftStopped { .. } => {
                let text = with_causes(self);
                DAMAGE_TEXTS.iter().any(|damage| text.contains(damage))
            }
            _ => false,
        }
    }
}
