//! Starts the server and owns its background tasks.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use balsa_base::reloading_cert::{CertError, ReloadingCert};
use balsa_base::task::SpawnBoxed;
use futures::FutureExt;
use futures::future::BoxFuture;
use rustls::client::ResolvesClientCert;
use rustls::crypto::aws_lc_rs;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use crate::admission::{FollowedMutations, FollowedPolicies, Quotas, Webhooks};
use crate::aggregation::Aggregator;
use crate::alloc::{AllocConfig, Allocator};
use crate::audit::Auditor;
use crate::authn::{Authenticator, AuthnFiles, CaError};
use crate::authz::ConfigFile as AuthzFile;
use crate::backends::aggregated::Aggregated;
use crate::bootstrap::{self, Facts};
use crate::cache::{Cache, Reader, Reflector};
pub use crate::compat::egress::{run, run_standalone};
use crate::config::{Config, first_address, host_name};
use crate::config_error::ConfigError;
use crate::definitions::Keeper;
use crate::egress::Egress;
use crate::flowcontrol::{self, FlowControl};
use crate::outbound::AggregationConfig;
use crate::outbound::kubelets::{Kubelets, KubeletsError};
use crate::peers::Peers;
use crate::pipeline::{Api, SharedApi};
use crate::registry::{self, Registry};
use crate::scrape::Metrics;
use crate::server::front::Front;
use crate::server::serve::serve;
use crate::server::tls::{TlsError, secure_port_config};
use crate::standalone::Standalone;
use crate::storage::{Compactor, ConnectError, Store};
use crate::trace::Tracer;
use crate::{history, limits};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Etcd(#[from] ConnectError),
    #[error(transparent)]
    ClientCa(#[from] CaError),
    #[error(transparent)]
    Kubelets(#[from] KubeletsError),
    #[error("the client certificate for other API servers cannot be used")]
    FrontProxy(#[source] CertError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("cannot listen on {address}")]
    Listen {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
}

/// Serves until `--shutdown-delay-duration` after `signal`; `ready` fires when requests are answered and the first objects exist.
///
/// The future is boxed so that this crate compiles it, and not every caller.
#[inline(never)]
#[doc(hidden)]
pub fn run_apiserver(
    config: Config,
    standalone: Standalone,
    ready: oneshot::Sender<()>,
    signal: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(run_server(config, standalone, ready, signal))
}

async fn run_server(
    mut config: Config,
    Standalone { peers, overrides, egress }: Standalone,
    ready: oneshot::Sender<()>,
    signal: CancellationToken,
) -> Result<(), Error> {
    let timing = config.timing;
    let connect =
        |etcd: &_| Store::connect(etcd).map(|store| store.expiring(timing.event_ttl, timing.lease_reuse()));
    let mut store = connect(&config.etcd)?;
    let mut reloader = None;
    if let Some(encryption) = config.encryption.take() {
        let (encryption, reloads) = encryption.start().await;
        (store, reloader) = (store.encrypted(encryption), reloads);
    }
    let store = store.with_overrides(&overrides, |other| connect(&other.config(&config.etcd)))?;
    let cache = Cache::with_overrides(config.kinds.all(), &overrides);
    let (serving, port_flags) = (config.serving.clone(), config.port.clone());
    let listener =
        config.port.listen(config.bind).map_err(|source| Error::Listen { address: config.bind, source })?;
    let port = listener.local_addr().map_or(config.bind.port(), |address| address.port());
    let advertised = SocketAddr::new(config.advertise_address, port);
    let external = external_address(&config, advertised);
    let streams = match config.port.http2_max_streams_per_connection {
        0 => limits::HTTP2_STREAMS,
        given => given,
    };
    let facts = Facts {
        service_address: first_address(config.service_range),
        advertised,
        keeps_endpoints: config.keeps_endpoints,
        service_range: config.service_range,
        secondary_service_range: config.secondary_service_range,
        identity: bootstrap::Identity::of_host(host_name()),
        request_headers: config.authn.request_headers.clone(),
    };
    let identity = identity(&config.aggregation)?;
    let (auditor, audit_backends) = config.audit.take().map(Auditor::new).unwrap_or_default();
    let extension = config.extension.take();
    let (etcd, etcd_files) = (config.etcd.clone(), std::mem::take(&mut config.etcd_files));
    let etcd_servers = config.etcd_servers.take();
    let (api, files) = api(config, auditor, store.clone(), cache.clone(), &egress)?;
    let acceptor =
        TlsAcceptor::from(secure_port_config(serving, &port_flags, api.authenticator.tls_verifier())?);

    let mut tasks = JoinSet::new();
    let shutdown = CancellationToken::new();
    tasks.spawn_boxed(drain(api.clone(), signal.clone(), shutdown.clone()));
    // The cache outlives the accept loop: requests that are still open need it.
    let cache_shutdown = CancellationToken::new();
    let _stops_cache = cache_shutdown.clone().drop_guard();
    for (store, other) in store.each().skip(1).zip(&overrides) {
        tasks.spawn_boxed(store.clone().follow(
            other.config(&etcd),
            etcd_files.again(),
            None,
            cache_shutdown.clone(),
        ));
    }
    tasks.spawn_boxed(store.clone().follow(etcd, etcd_files, etcd_servers, cache_shutdown.clone()));
    if let Some(reloader) = reloader {
        tasks.spawn_boxed(reloader.run(shutdown.clone()));
    }
    for backend in audit_backends {
        tasks.spawn_boxed(backend.run(cache_shutdown.clone()));
    }
    let names =
        std::iter::once("main".to_owned()).chain(overrides.iter().map(|other| other.prefixes.join(",")));
    for ((cache, store), name) in cache.each().cloned().zip(store.each().cloned()).zip(names) {
        let span = tracing::warn_span!("store", store = name);
        tasks.spawn_boxed(store.clone().watch_over(cache_shutdown.clone()));
        tasks.spawn_boxed(
            Reflector::new(cache, store.clone()).run(cache_shutdown.clone()).instrument(span.clone()),
        );
        if !timing.etcd_compaction_interval.is_zero() {
            tasks.spawn_boxed(
                Compactor::new(store).run(timing.etcd_compaction_interval, shutdown.clone()).instrument(span),
            );
        }
    }
    tasks.spawn_boxed(api.authenticator.clone().follow(files.authn, shutdown.clone()));
    tasks.spawn_boxed(api.admission.manifests.clone().follow(shutdown.clone()));
    if let Some(file) = files.authz {
        tasks.spawn_boxed(api.authorizer.clone().follow_file(file, egress.clone(), shutdown.clone()));
    }
    if let Some(keeper) = flowcontrol::Keeper::new(&api.flow) {
        tasks.spawn_boxed(keeper.run(shutdown.clone()));
    }
    if let Some(exporter) = api.tracer.as_ref().and_then(Tracer::exporter) {
        tasks.spawn_boxed(exporter.run(shutdown.clone()));
    }
    let (synced, definitions) = oneshot::channel();
    let (publisher, aggregated) = watch::channel(Arc::<Aggregated>::default());
    let has_metrics = extension.as_ref().is_some_and(|extension| extension.enables_metrics_api());
    let aggregator = Aggregator::of(api.clone(), identity, publisher, egress.clone(), has_metrics);
    tasks.spawn_boxed(aggregator.run(shutdown.clone()));
    tasks.spawn_boxed(Keeper::of(api.clone(), aggregated, egress.clone()).run(synced, shutdown.clone()));
    let peers = peers.map(|config| Arc::new(Peers::new(config, facts.identity.name.clone(), advertised)));
    if let Some(peers) = peers.clone() {
        let api = api.clone();
        tasks.spawn_boxed(
            signal.clone().run_until_cancelled_owned(async move { peers.follow(&api).await }).map(drop),
        );
    }
    tasks.spawn_boxed(start_up(api.clone(), facts, definitions, ready, signal));
    let front = Arc::new(
        Front::new(api, external, shutdown.clone()).extended(extension).with_peers(peers).with_egress(egress),
    );
    serve(listener, acceptor, front, streams, shutdown).await;
    cache_shutdown.cancel();
    while tasks.join_next().await.is_some() {}
    Ok(())
}

/// Fails `/readyz` at the signal, and gives load balancers time to notice before the server shuts down.
async fn drain(api: SharedApi, signal: CancellationToken, shutdown: CancellationToken) {
    signal.cancelled().await;
    api.draining.cancel();
    tokio::time::sleep(api.timing.shutdown_delay_duration).await;
    shutdown.cancel();
}

/// Returns `host:port` as clients outside of the cluster know this server.
fn external_address(config: &Config, advertised: SocketAddr) -> String {
    match &config.external_hostname {
        Some(name) => format!("{}:{}", name.host(), name.port_u16().unwrap_or(advertised.port())),
        None => advertised.to_string(),
    }
}

/// What is shown to API servers behind this one.
fn identity(config: &AggregationConfig) -> Result<Option<Arc<dyn ResolvesClientCert>>, Error> {
    let Some(files) = config.identity.clone() else { return Ok(None) };
    let provider = Arc::new(aws_lc_rs::default_provider());
    let shown = ReloadingCert::open(files.certificate, files.key, provider).map_err(Error::FrontProxy)?;
    Ok(Some(Arc::new(shown)))
}

/// Configurations that are read again when they change.
pub(crate) struct FollowedConfigs {
    authn: AuthnFiles,
    authz: Option<AuthzFile>,
}

pub(crate) fn api(
    mut config: Config,
    auditor: Auditor,
    store: Store,
    cache: Cache,
    egress: &Egress,
) -> Result<(SharedApi, FollowedConfigs), Error> {
    let reader: Arc<dyn Reader> = Arc::new(cache.clone());
    let kubelets =
        Kubelets::of(config.kubelet_ca_pem.as_bytes(), None, config.kubelet_address_types, egress)?
            .showing(config.kubelet_client)?;
    let alloc = AllocConfig {
        service_ranges: [config.service_range].into_iter().chain(config.secondary_service_range).collect(),
        node_ports: config.node_ports,
        prefix: store.prefix().to_owned(),
    };
    let (authorizer, authz) = config.authz.into_authorizer(reader.clone());
    let files = FollowedConfigs { authn: std::mem::take(&mut config.authn.files), authz };
    let mut metrics = Metrics::new(cache.clone(), &store.metrics);
    auditor.register_metrics(metrics.registry());
    let authenticator = Authenticator::new(config.authn, reader.clone())?;
    authenticator.register_metrics(metrics.registry(), &bootstrap::Identity::of_host(host_name()).name);
    let api = Api {
        authenticator,
        authorizer,
        allocator: Allocator::new(alloc, reader),
        mutations: FollowedMutations::default(),
        flow: FlowControl::new(config.flow_control, cache.clone(), metrics.flow.clone()),
        tracer: config.tracing.map(|tracing| Tracer::of(tracing, egress)),
        policies: FollowedPolicies::default(),
        webhooks: Webhooks::of(metrics.admission.clone(), &config.admission, egress),
        metrics,
        quotas: Quotas::new(store.clone(), cache.clone()),
        admission: config.admission,
        store,
        cache,
        registry: registry::Current::new(Registry::of(config.kinds)),
        features: config.features,
        kubelets,
        aggregation: config.aggregation,
        auditor,
        timing: config.timing,
        draining: CancellationToken::new(),
        bootstrapped: AtomicBool::new(false),
    };
    Ok((Arc::new(api), files))
}

/// `definitions` fires when the custom resources that were there before are served.
async fn start_up(
    api: SharedApi,
    facts: Facts,
    definitions: oneshot::Receiver<()>,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) {
    let work = async {
        api.cache.wait_filled().await;
        // Its task ends before only at shutdown.
        let _ = definitions.await;
        bootstrap::run(&api, &facts).await;
        history::policy::ensure(&api.store).await
    };
    let has_archive = tokio::select! {
        has_archive = work => {
            tracing::info!(revision = api.cache.revision(), "apiserver is ready");
            // Nobody waiting is fine: the caller may only be interested in the end.
            let _ = ready.send(());
            has_archive
        }
        () = shutdown.cancelled() => return,
    };
    tokio::select! {
        () = bootstrap::keep(&api, &facts, &shutdown) => {}
        () = history::policy::keep_ensured(&api.store, has_archive) => {}
    }
}
