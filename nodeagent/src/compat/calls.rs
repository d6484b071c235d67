//! Released functions that convert their arguments, or add defaults, and call their successors.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::OnceLock;

use balsa_base::tls_choice::TlsChoice;
use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::config::Config;
use crate::config::NodeConfig;
use crate::config_file::Document;
use crate::event::{Poster, Rate};
use crate::serve::pods_api::Encoder;
use crate::serve::{self, Context, Restrictions, Server, tls};
use crate::volume::Volumes;
use crate::{Args, Error, kubelet_config, teardown};

static POD_ENCODER: OnceLock<Encoder> = OnceLock::new();

/// Makes the node agents that [`run`] starts serve the pods API.
pub fn enable_pods_api(to_protobuf: Encoder) {
    POD_ENCODER.get_or_init(|| to_protobuf);
}

/// Runs the node agent until `shutdown`.
pub fn run(
    config: Config,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(async move {
        let config = NodeConfig { pod_encoder: POD_ENCODER.get().copied(), ..config.into() };
        crate::run::run_node(config, ready, shutdown).await
    })
}

pub fn apply(path: &Path, config: &mut Config) -> Result<(), Error> {
    edit(config, |node| kubelet_config::apply_file(path, node))
}

pub fn apply_document(document: &Document, config: &mut Config) -> Vec<String> {
    edit(config, |node| kubelet_config::apply_fields(document, node))
}

fn edit<T>(config: &mut Config, change: impl FnOnce(&mut NodeConfig) -> T) -> T {
    let mut node = config.clone().into();
    let result = change(&mut node);
    *config = node.into();
    result
}

/// Returns the number of removed sandboxes. The agent must have stopped before.
pub async fn tear_down(config: &Config) -> Result<usize, Error> {
    teardown::remove_node(&config.clone().into()).await
}

/// Call it while the pods' folders still exist, since they tell which logs are this node's.
pub fn remove_logs(config: &Config) {
    teardown::remove_pod_logs(&config.clone().into());
}

pub fn server_config(identity: &tls::Identity) -> Result<rustls::ServerConfig, tls::Error> {
    tls::restricted_config(identity, &TlsChoice::default())
}

impl Args {
    pub fn into_config(self) -> Result<Config, Error> {
        self.into_node_config().map(Config::from)
    }
}

impl Server {
    pub async fn bind(
        address: SocketAddr,
        identity: tls::Identity,
        context: Context,
    ) -> Result<Self, serve::Error> {
        Self::listen(address, identity, &TlsChoice::default(), Restrictions::default(), context).await
    }
}

impl Volumes {
    pub async fn run(&self) {
        self.serve_plugins(Vec::new()).await;
    }
}

impl Poster {
    pub async fn run(self, shutdown: CancellationToken) {
        self.run_at(Rate::default(), shutdown).await;
    }
}
