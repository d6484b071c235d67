//! Reports invalid flags and unreadable configuration files.

use std::path::{Path, PathBuf};

use crate::pki::PkiError;

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{flag}: {value:?} is not {expected}")]
    Value { flag: &'static str, value: String, expected: &'static str },
    /// All that is wrong with the flags about authentication or authorization.
    #[error("{}", .0.join("; "))]
    Auth(Vec<String>),
    #[error("{0}")]
    FlowControl(String),
    #[error("{0}")]
    Tracing(String),
    /// All that is wrong with the flags about admission.
    #[error("{}", .0.join("; "))]
    Admission(Vec<String>),
    #[error("{}", .0.join("; "))]
    Audit(Vec<String>),
    #[error("{0}")]
    Encryption(String),
    #[error(transparent)]
    Pki(#[from] PkiError),
}

#[expect(
    clippy::disallowed_methods,
    reason = "runs at the start, or just after a blocking thread has seen the file change"
)]
pub(crate) fn read(path: &Path) -> Result<String, ConfigError> {
    std::fs::read_to_string(path).map_err(|source| ConfigError::Read { path: path.to_owned(), source })
}
