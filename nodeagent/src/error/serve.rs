//! The errors that keep the kubelet API from starting.

use std::net::SocketAddr;
use std::path::PathBuf;

use balsa_base::reloading_cert::CertError;

#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error("listen on {address} for the node agent's own API (is the port taken by another kubelet?)")]
    Bind {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    #[error(transparent)]
    Tls(#[from] TlsError),
}

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("parse {what}")]
    Parse {
        what: &'static str,
        #[source]
        source: rustls::pki_types::pem::Error,
    },
    #[error("{} is not a readable private key: restore it, or remove it and a new one is made", path.display())]
    Key { path: PathBuf },
    #[error("make a self-signed serving certificate")]
    Generate(#[source] rcgen::Error),
    #[error("use the serving certificate and the client CA: {0}")]
    Use(String),
    #[error(transparent)]
    Serving(#[from] CertError),
}
