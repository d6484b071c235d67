//! Released functions that take no egress configuration. They use the first one that the process has loaded through this module.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use rustls::ClientConfig;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;

use crate::admission::{AdmissionConfig, Webhooks};
use crate::aggregation::Aggregator;
use crate::args::Args;
use crate::audit::{AuditArgs, AuditConfig};
use crate::authn::{AuthnArgs, AuthnConfig, Identities};
use crate::authz::{Authorizer, AuthzArgs, AuthzConfig, ConfigFile};
use crate::backends::aggregated::Aggregated;
use crate::backends::backend::Backend;
use crate::config::Config;
use crate::config_error::ConfigError;
use crate::definitions::Keeper;
use crate::definitions::definition::{self, Defined};
use crate::egress::{Egress, Network};
use crate::metrics::AdmissionMetrics;
use crate::outbound::kubelets::{Kubelets, KubeletsError};
use crate::pipeline::SharedApi;
use crate::remote::{HttpsClient, KubeconfigError, RemoteWebhook, Schemes};
use crate::run::{Error, run_apiserver};
use crate::standalone::{Standalone, StandaloneArgs};
use crate::trace::{Tracer, TracingConfig};
use crate::webhook::Webhook;

static OF_PROCESS: OnceLock<Egress> = OnceLock::new();

fn of_process() -> Egress {
    OF_PROCESS.get().cloned().unwrap_or_default()
}

/// Serves until `--shutdown-delay-duration` after `signal`; `ready` fires when requests are answered and the first objects exist.
pub fn run(
    config: Config,
    ready: oneshot::Sender<()>,
    signal: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    run_standalone(config, Standalone::default(), ready, signal)
}

/// Like [`run`], with the settings that only `balsa apiserver` has.
pub fn run_standalone(
    config: Config,
    mut standalone: Standalone,
    ready: oneshot::Sender<()>,
    signal: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    if !has_routes(&standalone.egress) {
        standalone.egress = of_process();
    }
    run_apiserver(config, standalone, ready, signal)
}

fn has_routes(egress: &Egress) -> bool {
    egress.is_configured(Network::ControlPlane) || egress.is_configured(Network::Cluster)
}

impl StandaloneArgs {
    /// The egress configuration applies to the whole process.
    pub fn into_config(self) -> Result<(Config, Standalone), ConfigError> {
        let (config, standalone) = self.load_or(of_process())?;
        if has_routes(&standalone.egress) {
            OF_PROCESS.get_or_init(|| standalone.egress.clone());
        }
        Ok((config, standalone))
    }
}

impl Args {
    pub fn into_config(self) -> Result<Config, ConfigError> {
        self.load(&of_process())
    }
}

pub fn compile(definition: &Value) -> Option<Defined> {
    definition::compile(definition, false, &of_process())
}

impl AuditArgs {
    pub fn into_config(self) -> Result<Option<AuditConfig>, Vec<String>> {
        self.load(&of_process())
    }
}

impl AuthnArgs {
    pub fn into_config(self, own: Identities, allows_everybody: bool) -> Result<AuthnConfig, Vec<String>> {
        self.load(own, allows_everybody, &of_process())
    }
}

impl AuthzArgs {
    pub fn into_config(self) -> Result<AuthzConfig, Vec<String>> {
        self.load(&of_process())
    }
}

impl Authorizer {
    pub async fn follow(self, file: ConfigFile, shutdown: CancellationToken) {
        self.follow_file(file, of_process(), shutdown).await;
    }
}

impl HttpsClient {
    pub fn new(tls: ClientConfig, server_name: Option<ServerName<'static>>) -> HttpsClient {
        Self::of_schemes(Schemes::Https, tls, server_name)
    }

    pub fn of_schemes(
        schemes: Schemes,
        tls: ClientConfig,
        server_name: Option<ServerName<'static>>,
    ) -> HttpsClient {
        Self::through(of_process().dialer(Network::ControlPlane), schemes, tls, server_name)
    }
}

impl RemoteWebhook {
    pub fn from_kubeconfig(path: &Path, timeout: Duration) -> Result<RemoteWebhook, KubeconfigError> {
        Self::load(path, Schemes::Https, timeout, &of_process())
    }

    pub fn of_any_scheme(path: &Path, timeout: Duration) -> Result<RemoteWebhook, KubeconfigError> {
        Self::load(path, Schemes::HttpToo, timeout, &of_process())
    }
}

impl Webhook {
    pub fn new(config: &Value) -> Webhook {
        Self::of(config, &of_process())
    }
}

impl Webhooks {
    pub fn new(metrics: AdmissionMetrics, config: &AdmissionConfig) -> Webhooks {
        Self::of(metrics, config, &of_process())
    }
}

impl Backend {
    pub fn new(object: &Value, identity: Option<Arc<dyn ResolvesClientCert>>) -> Option<Backend> {
        Self::of(object, identity, &of_process())
    }
}

impl Aggregator {
    pub fn new(
        api: SharedApi,
        identity: Option<Arc<dyn ResolvesClientCert>>,
        publisher: watch::Sender<Arc<Aggregated>>,
    ) -> Aggregator {
        Self::of(api, identity, publisher, of_process(), false)
    }
}

impl Keeper {
    pub fn new(api: SharedApi, aggregated: watch::Receiver<Arc<Aggregated>>) -> Keeper {
        Self::of(api, aggregated, of_process())
    }
}

impl Kubelets {
    pub fn new(
        ca_pem: &[u8],
        client_pem: Option<(&[u8], &[u8])>,
        preferred_addresses: Vec<String>,
    ) -> Result<Kubelets, KubeletsError> {
        Self::of(ca_pem, client_pem, preferred_addresses, &of_process())
    }
}

impl Tracer {
    pub fn new(config: TracingConfig) -> Tracer {
        Self::of(config, &of_process())
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches};

    use super::*;

    #[test]
    fn only_the_released_loader_configures_the_whole_process() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("egress.yaml");
        let text = "{apiVersion: apiserver.k8s.io/v1beta1, kind: EgressSelectorConfiguration, \
                    egressSelections: [{name: controlplane, connection: {proxyProtocol: Direct}}]}";
        std::fs::write(&file, text).unwrap();
        let matches = StandaloneArgs::augment_args(clap::Command::new("apiserver")).get_matches_from([
            "apiserver",
            "--etcd-servers=http://127.0.0.1:1",
            "--bind-address=127.0.0.1",
            &format!("--cert-dir={}", dir.path().display()),
            &format!("--egress-selector-config-file={}", file.display()),
        ]);
        let args = || StandaloneArgs::from_arg_matches(&matches).unwrap();

        assert!(has_routes(&args().load().unwrap().1.egress) && !has_routes(&of_process()));
        args().into_config().unwrap();
        assert!(has_routes(&of_process()));
    }
}
