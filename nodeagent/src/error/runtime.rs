//! The errors of CRI calls, of the supervised containerd, and of image imports.

use std::io;
use std::path::PathBuf;

use crate::limits;

/// A failed call, with the runtime's message.
#[derive(Debug, Clone, thiserror::Error)]
#[error("rpc error: code = {code:?} desc = {message}")]
pub struct CriError {
    pub verb: &'static str,
    pub code: tonic::Code,
    pub message: String,
}

impl CriError {
    pub fn new(verb: &'static str, code: tonic::Code, message: impl Into<String>) -> Self {
        Self { verb, code, message: message.into() }
    }

    pub fn is_not_found(&self) -> bool {
        self.code == tonic::Code::NotFound
    }

    pub fn is_unimplemented(&self) -> bool {
        self.code == tonic::Code::Unimplemented
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ContainerdError {
    #[error(
        "containerd is not installed: no program named {program} in PATH (on Debian: apt install containerd)"
    )]
    NotInstalled { program: String },
    #[error("start {program}")]
    Spawn {
        program: String,
        #[source]
        source: io::Error,
    },
    #[error("prepare {}", path.display())]
    Prepare {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("correct or remove {}", path.display())]
    Addition {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("the socket path {} is longer than {} bytes; choose a shorter data directory", path.display(), limits::SOCKET_PATH_BYTES)]
    SocketPathTooLong { path: PathBuf },
    #[error("containerd does not answer after {} s; its log is {}", limits::CONTAINERD_READY.as_secs(), log.display())]
    NotReady { log: PathBuf },
    #[error("containerd ended while starting ({status}); its log is {}", log.display())]
    Ended { status: std::process::ExitStatus, log: PathBuf },
    #[error("the disk of {} is full, and containerd would lose track of running containers: free a few MiB", folder.display())]
    DiskFull { folder: PathBuf },
    #[error("carried image")]
    Image(#[from] ImportError),
}

#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error("pack image {name}")]
    Pack {
        name: String,
        #[source]
        source: std::io::Error,
    },
    #[error("read image archive {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("start ctr to import an image (it comes with the containerd package)")]
    StartCtr(#[source] std::io::Error),
    #[error("ctr images import ended with {status}: {stderr}")]
    Import { status: std::process::ExitStatus, stderr: String },
    #[error("image {name} was imported but the runtime does not show it after {} s", limits::IMPORT_VISIBLE.as_secs())]
    Invisible { name: String },
}
