//! Defines the errors that stop the controllers or the scheduler.

use std::net::SocketAddr;
use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("--kubeconfig is required: it holds the API server's address and the credentials")]
    NoKubeconfig,
    #[error("read the kubeconfig {path}")]
    Kubeconfig {
        path: PathBuf,
        #[source]
        source: balsa_client::ConfigError,
    },
    #[error("--{flag}: {problem}")]
    Flag { flag: &'static str, problem: String },
    #[error("read the certificate of the secure port")]
    ServingCertificate {
        #[source]
        source: balsa_base::reloading_cert::CertError,
    },
    #[error("--allocate-node-cidrs needs --cluster-cidr, which says what to allocate from")]
    NoClusterCidr,
    #[error("--cluster-cidr {cidr}: nodes cannot get /{mask} networks out of it")]
    MaskTooWide { cidr: ipnet::IpNet, mask: u8 },
    #[error("make a certificate for the health port")]
    OwnCertificate {
        #[source]
        source: rcgen::Error,
    },
    #[error("set up TLS for the health port")]
    Tls {
        #[source]
        source: rustls::Error,
    },
    #[error("cannot listen on {address} for health checks: choose another --secure-port, or 0 to serve none")]
    Listen {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    #[error("connect to the apiserver")]
    Client {
        #[source]
        source: balsa_client::Error,
    },
}

impl Error {
    pub fn flag(flag: &'static str, problem: impl ToString) -> Self {
        Self::Flag { flag, problem: problem.to_string() }
    }
}

/// Reads the file that a flag names.
#[expect(clippy::disallowed_methods, reason = "runs at the start, or on a blocking thread")]
pub fn read_file(flag: &'static str, path: &str) -> Result<String, Error> {
    std::fs::read_to_string(path).map_err(|error| Error::flag(flag, format!("cannot read {path}: {error}")))
}
