//! Released constructors that take no egress configuration. What they build connects directly.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::admission::{AdmissionConfig, Webhooks};
use crate::aggregation::Aggregator;
use crate::audit::{AuditArgs, AuditConfig};
use crate::authn::{AuthnArgs, AuthnConfig, Identities};
use crate::authz::{Authorizer, AuthzArgs, AuthzConfig, ConfigFile};
use crate::backends::aggregated::Aggregated;
use crate::backends::backend::Backend;
use crate::definitions::Keeper;
use crate::definitions::definition::{self, Defined};
use crate::egress::{Egress, Network};
use crate::metrics::AdmissionMetrics;
use crate::outbound::kubelets::{Kubelets, KubeletsError};
use crate::pipeline::SharedApi;
use crate::remote::{HttpsClient, KubeconfigError, RemoteWebhook, Schemes};
use crate::trace::{Tracer, TracingConfig};
use crate::webhook::Webhook;

pub fn compile(definition: &Value) -> Option<Defined> {
    definition::compile(definition, false, &Egress::default())
}

impl AuditArgs {
    pub fn into_config(self) -> Result<Option<AuditConfig>, Vec<String>> {
        self.load(&Egress::default())
    }
}

impl AuthnArgs {
    pub fn into_config(self, own: Identities, allows_everybody: bool) -> Result<AuthnConfig, Vec<String>> {
        self.load(own, allows_everybody, &Egress::default())
    }
}

impl AuthzArgs {
    pub fn into_config(self) -> Result<AuthzConfig, Vec<String>> {
        self.load(&Egress::default())
    }
}

impl Authorizer {
    pub async fn follow(self, file: ConfigFile, shutdown: CancellationToken) {
        self.follow_file(file, Egress::default(), shutdown).await;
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
        Self::through(Egress::default().dialer(Network::Direct), schemes, tls, server_name)
    }
}

impl RemoteWebhook {
    pub fn from_kubeconfig(path: &Path, timeout: Duration) -> Result<RemoteWebhook, KubeconfigError> {
        Self::load(path, Schemes::Https, timeout, &Egress::default())
    }

    pub fn of_any_scheme(path: &Path, timeout: Duration) -> Result<RemoteWebhook, KubeconfigError> {
        Self::load(path, Schemes::HttpToo, timeout, &Egress::default())
    }
}

impl Webhook {
    pub fn new(config: &Value) -> Webhook {
        Self::of(config, &Egress::default())
    }
}

impl Webhooks {
    pub fn new(metrics: AdmissionMetrics, config: &AdmissionConfig) -> Webhooks {
        Self::of(metrics, config, &Egress::default())
    }
}

impl Backend {
    pub fn new(object: &Value, identity: Option<Arc<dyn ResolvesClientCert>>) -> Option<Backend> {
        Self::of(object, identity, &Egress::default())
    }
}

impl Aggregator {
    pub fn new(
        api: SharedApi,
        identity: Option<Arc<dyn ResolvesClientCert>>,
        publisher: watch::Sender<Arc<Aggregated>>,
    ) -> Aggregator {
        Self::of(api, identity, publisher, Egress::default(), false)
    }
}

impl Keeper {
    pub fn new(api: SharedApi, aggregated: watch::Receiver<Arc<Aggregated>>) -> Keeper {
        Self::of(api, aggregated, Egress::default())
    }
}

impl Kubelets {
    pub fn new(
        ca_pem: &[u8],
        client_pem: Option<(&[u8], &[u8])>,
        preferred_addresses: Vec<String>,
    ) -> Result<Kubelets, KubeletsError> {
        Self::of(ca_pem, client_pem, preferred_addresses, &Egress::default())
    }
}

impl Tracer {
    pub fn new(config: TracingConfig) -> Tracer {
        Self::of(config, &Egress::default())
    }
}
