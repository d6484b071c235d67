//! Defines the errors that stop the node agent.

pub(crate) mod runtime;
pub(crate) mod serve;

use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the node agent must run as root: it mounts volumes and starts containers")]
    NotRoot,
    #[error("{0}")]
    Flag(String),
    #[error("read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("create {}", path.display())]
    Create {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("parse {}: {message}", path.display())]
    Parse { path: PathBuf, message: String },
    #[error("listen on {address}: choose another healthzPort, or 0 for none")]
    Healthz {
        address: std::net::SocketAddr,
        #[source]
        source: std::io::Error,
    },
    #[error(
        "pods of this node run under the other cgroupDriver: change it back, or stop them first (balsa down, or a reboot)"
    )]
    CgroupDriverChanged,
    #[error("kubeconfig")]
    Kubeconfig(#[from] balsa_client::ConfigError),
    #[error("client of the API server")]
    Client(#[from] balsa_client::Error),
    #[error("containerd")]
    Containerd(#[from] runtime::ContainerdError),
    #[error("no container runtime answers at {}", endpoint.display())]
    Runtime {
        endpoint: PathBuf,
        #[source]
        source: runtime::CriError,
    },
    #[error("the node agent's own API")]
    Serve(#[from] serve::ServeError),
    #[error("services of the cluster")]
    Services(#[from] balsa_network::Error),
}
