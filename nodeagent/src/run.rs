//! Starts the node agent's tasks in order, and stops them in reverse.
//!
//! | task | owns | ends with |
//! |---|---|---|
//! | containerd | the runtime's process | last, and it leaves the shims |
//! | link | reflectors of pods and services | the API side |
//! | dispatch + workers | the pods' containers | first; containers stay |
//! | relist | the look at the runtime | first |
//! | status writer, event poster | what is told | after the workers |
//! | services: proxy, DNS, pod network | kernel state for services, which stays | the API side |
//! | node registration, lease | the Node object | the API side |
//! | volumes | CSI drivers' registrations, the local provisioner's folder | the API side |
//! | devices | the sockets for device plugins and pod resources, the shared CPUs | first |
//! | evictor, certificate rotation, healthz | the pressure conditions, the client certificate, a port | first |
//! | resources | the cgroups above the pods', pulled images, logind's lock | first |
//! | server | the agent's own port | first |

use std::sync::Arc;

use balsa_base::flags::kubernetes::Gate;
use balsa_base::task::SpawnBoxed;
use balsa_client::Client;
use balsa_network::pod_network::Mode;
use balsa_network::policy::Policies;
use balsa_network::proxy::ProxyMode;
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{info, warn};

use crate::api_link::{self, ApiLink, Change, Offline};
use crate::cgroup::Hierarchy;
use crate::cni;
pub use crate::compat::calls::run;
use crate::config::{NodeConfig, RuntimeChoice};
use crate::devices::Devices;
use crate::error::Error;
use crate::eviction::Evictor;
use crate::host::capacity::Capacity;
use crate::host::pressure::Pressure;
use crate::image_gc::Collector;
use crate::node::{self, ready};
use crate::observe::relist::Relist;
use crate::pod::dns::{self, ClusterDns};
use crate::pod::downward::NodeFacts;
use crate::pod::resources::NodeResources;
use crate::pod::status::NodeSide;
use crate::runtime::Runtime;
use crate::runtime::containerd::Containerd;
use crate::runtime::cri::Cri;
use crate::runtime::registries::{self, Registries};
use crate::serve::{self, Context, Server};
use crate::volume::Volumes;
use crate::worker::dispatch::{Dispatch, Sources};
use crate::worker::image::Images;
use crate::worker::image_access::Access;
use crate::worker::settings::Settings;
use crate::worker::task::Shared;
use crate::worker::{static_pods, status_writer};
use crate::{event, limits};

/// Runs the node agent until `shutdown`. `ready` fires when the node is Ready (or, without a control plane, when pods can
/// run). Containers are left running.
///
/// The future is boxed so that this crate compiles it, and not every caller.
#[inline(never)]
#[doc(hidden)]
pub fn run_node(
    config: NodeConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(run_agent(config, ready, shutdown))
}

async fn run_agent(
    config: NodeConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    if !nix::unistd::geteuid().is_root() {
        return Err(Error::NotRoot);
    }
    config.notes.iter().for_each(|note| warn!("{note}"));
    let config = crate::resources::cgroup_driver::adopt(config).await?;
    crate::resources::check_capacity(&config)?;
    crate::host::spare::release_if_full(&config.root_dir).await;
    crate::cgroup::controllers::prepare_container()
        .await
        .map_err(|error| Error::Flag(format!("the cgroups of this container cannot limit pods: {error}")))?;
    crate::cgroup::root::claim(&config.paths(), config.cgroup_driver, &config.resources.cgroups.root)?;
    let choice = cni::runtime(&config).await.map_err(balsa_network::Error::from)?;
    let (containerd, runtime) = start_runtime(&choice).await?;
    let stop_containerd = CancellationToken::new();
    let supervisor =
        containerd.map(|containerd| balsa_base::task::spawn(containerd.run(stop_containerd.clone())));
    let result = run_on(config, runtime, ready, shutdown).await;
    stop_containerd.cancel();
    if let Some(supervisor) = supervisor {
        supervisor.await.ok();
    }
    result
}

async fn start_runtime(choice: &RuntimeChoice) -> Result<(Option<Containerd>, Arc<dyn Runtime>), Error> {
    match choice {
        RuntimeChoice::Endpoint(endpoint) => {
            let cri = Cri::new(endpoint);
            cri.version().await.map_err(|source| Error::Runtime { endpoint: endpoint.clone(), source })?;
            registries::warn_if_present().await;
            Ok((None, Arc::new(cri)))
        }
        RuntimeChoice::Supervised(config) => {
            let registries = Registries::open(config.clone()).await;
            let containerd = Containerd::start(config.clone()).await?;
            let cri = Cri::new(&containerd.socket()).with_registries(registries);
            Ok((Some(containerd), Arc::new(cri)))
        }
    }
}

/// The agent over a runtime that answers.
async fn run_on(
    config: NodeConfig,
    runtime: Arc<dyn Runtime>,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    for path in [&config.root_dir, &config.pod_logs_dir] {
        tokio::fs::create_dir_all(path)
            .await
            .map_err(|source| Error::Create { path: path.clone(), source })?;
    }
    let version = runtime
        .version()
        .await
        .map_err(|source| Error::Runtime { endpoint: config.root_dir.clone(), source })?;
    let tasks = TaskTracker::new();
    let (link, changes, policies) = start_link(&config, &tasks, &shutdown).await?;
    let devices = Arc::new(Devices::open(config.devices(), link.clone(), runtime.clone()).await?);
    let (events, poster) = event::recorder(link.clone(), &config.node_name);
    let (statuses, writer) = status_writer::status_writer(link.clone());
    tasks.spawn_boxed(poster.run_at(config.event_rate, shutdown.clone()));
    tasks.spawn_boxed(writer.run(shutdown.clone()));

    let (readiness_in, readiness) = watch::channel(ready::unknown());
    let (network_in, network_problem) = watch::channel(ready::unknown().network_problem);
    tasks.spawn_boxed(ready::run(runtime.clone(), readiness_in, network_in, shutdown.clone()));

    let parts = Parts { runtime: runtime.clone(), link: link.clone(), events, statuses, policies, devices };
    let shared = Arc::new(shared(&config, parts, network_problem, &version.runtime_name));
    let (looks_in, looks) = mpsc::channel(limits::WORKER_INBOX);
    let (relist, generation) = Relist::new(runtime.clone(), looks_in);
    let static_sets = start_static_pods(&config, &tasks, &shutdown);
    let sources = Sources {
        changes,
        static_sets,
        looks,
        is_standalone: config.client.is_none(),
        has_static_pods: config.static_pod_dir.is_some(),
    };
    let (dispatch, pods) = Dispatch::new(shared.clone(), sources);
    tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(shared.devices.clone().run(pods.clone())));
    let images = Collector::new(config.image_gc(), shared.clone(), pods.clone());
    let evictor = Evictor::new(config.eviction(), images, shared.clone(), dispatch.ledger(), pods.clone());
    let (guards, readiness) = crate::resources::start(&config, &shared, dispatch.ledger(), &pods, readiness);
    tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(guards));
    let pressure = evictor.pressure();
    tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(evictor.run()));
    start_optional(&config, &tasks, &shutdown).await?;
    let context = Context {
        runtime: runtime.clone(),
        link: config.client.is_some().then(|| link.clone()),
        pods,
        generation,
        usage: crate::usage::Usage::new(shared.clone()),
        paths: shared.paths.clone(),
        node_name: config.node_name.clone(),
    };
    start_server(&config, context, &tasks, &shutdown).await?;
    tasks.spawn_boxed(dispatch.run(shutdown.clone()));
    tasks.spawn_boxed(relist.run(shutdown.clone()));
    let rotation =
        serve::rotate::run(runtime.clone(), shared.paths.clone(), config.log_rotation, shutdown.clone());
    tasks.spawn_boxed(rotation);

    if config.client.is_some() {
        let shared = shared.clone();
        let plugins = async move { shared.volumes.serve_plugins(shared.devices.handlers()).await };
        tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(plugins));
    }

    let readiness = cni::upkeep::start(&config, &shared, readiness, &tasks, &shutdown);
    let (node_ready_in, mut node_ready) = watch::channel(false);
    if config.client.is_some() && config.register_node {
        let container_runtime = format!("{}://{}", version.runtime_name, version.runtime_version);
        let registration = registration(&config, &shared, readiness, pressure, &container_runtime);
        tasks.spawn_boxed(registration.run(node_ready_in, shutdown.clone()));
        tasks.spawn_boxed(node::heartbeat::run(link, config.node_name.clone(), shutdown.clone()));
    } else {
        node_ready_in.send_replace(true);
    }
    tasks.close();
    tokio::select! {
        true = is_up(config.services.network_mode(), &mut node_ready) => {
            info!(node = %config.node_name, "node agent ready");
            // Whoever started us may not want to know.
            ready.send(()).ok();
            shutdown.cancelled().await;
        }
        () = shutdown.cancelled() => {}
    }
    tasks.wait().await;
    Ok(())
}

/// Waits until the Node is Ready. An external network is installed only after the start, so then any status is enough.
async fn is_up(network: Mode, node_ready: &mut watch::Receiver<bool>) -> bool {
    if network.is_own() {
        node_ready.wait_for(|is_ready| *is_ready).await.is_ok()
    } else {
        node_ready.changed().await.is_ok()
    }
}

pub(crate) struct Parts {
    pub runtime: Arc<dyn Runtime>,
    pub link: Arc<dyn ApiLink>,
    pub events: event::Recorder,
    pub statuses: status_writer::StatusWriter,
    pub devices: Arc<Devices>,
    pub policies: Policies,
}

async fn start_link(
    config: &NodeConfig,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Result<(Arc<dyn ApiLink>, mpsc::Receiver<Change>, Policies), Error> {
    let Some(client) = config.client.clone() else {
        let (_, changes) = mpsc::channel(1);
        return Ok((Arc::new(Offline), changes, Policies::default()));
    };
    let client = Client::for_node(client)?;
    let network = cni::network_config(config);
    if let Some(proxy) =
        balsa_network::start_with(&network, config.proxy_host.options, &client, tasks, shutdown).await?
    {
        config.proxy_host.conntrack.tune().await.map_err(Error::Flag)?;
        if config.services.proxy_mode == ProxyMode::Ipvs {
            config.proxy_host.conntrack.tune_ipvs().await;
        }
        config
            .proxy_host
            .ports
            .start(proxy, config.services.proxy_mode, &client, &config.node_name, tasks, shutdown)
            .await?;
    }
    let policies = balsa_network::start_policies(&network, &client, tasks, shutdown).await;
    let (link, link_tasks, changes) = api_link::connect(client, &config.node_name);
    tasks.spawn_boxed(link_tasks.run(shutdown.clone()));
    Ok((Arc::new(link), changes, policies))
}

async fn start_server(
    config: &NodeConfig,
    context: Context,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Result<(), Error> {
    if let Some(encoder) =
        config.pod_encoder.filter(|_| config.server.restrictions.features.is_on(Gate::PodsApi))
    {
        let pods_api = serve::pods_api::serve(config.root_dir.clone(), context.pods.clone(), encoder);
        tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(pods_api));
    }
    let settings = &config.server;
    if settings.is_disabled {
        return Ok(());
    }
    let server =
        Server::listen(config.listen, identity(config)?, &settings.tls, settings.restrictions, context)
            .await?;
    if let Some(serving) = config.serving_rotation() {
        tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(serving.run()));
    }
    tasks.spawn_boxed(server.following_client_ca(settings.client_ca_file.clone()).run(shutdown.clone()));
    Ok(())
}

async fn start_optional(
    config: &NodeConfig,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> Result<(), Error> {
    let address = config.healthz;
    if address.port() != 0 {
        let listener =
            TcpListener::bind(address).await.map_err(|source| Error::Healthz { address, source })?;
        tasks.spawn_boxed(
            shutdown.clone().run_until_cancelled_owned(serve::healthz::run(listener, serve::healthz::alive)),
        );
    }
    if config.proxy_host.makes_util_chains
        && let Err(error) = balsa_network::firewall::util_chains::ensure().await
    {
        warn!(%error, "the chains of makeIPTablesUtilChains are not complete");
    }
    if let Some(rotation) = config.rotation() {
        tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(rotation.run()));
    }
    Ok(())
}

fn start_static_pods(
    config: &NodeConfig,
    tasks: &TaskTracker,
    shutdown: &CancellationToken,
) -> mpsc::Receiver<Vec<Arc<k8s_openapi::api::core::v1::Pod>>> {
    let (sets, receiver) = mpsc::channel(1);
    if let Some(folder) = &config.static_pod_dir {
        let name = config.node_name.clone();
        tasks.spawn_boxed(static_pods::run(folder.clone(), name, sets, shutdown.clone()));
    }
    receiver
}

pub(crate) fn shared(
    config: &NodeConfig,
    parts: Parts,
    network_problem: watch::Receiver<Option<String>>,
    runtime_name: &str,
) -> Shared {
    let paths = config.paths();
    let capacity = Capacity::read(&config.root_dir, config.max_pods);
    let allocatable = capacity.allocatable_above(config.reserved, &config.thresholds);
    crate::metrics::describe_node(&config.node_name, capacity);
    let host_ips: Vec<String> = config.node_ips.iter().map(ToString::to_string).collect();
    let node = NodeFacts {
        node_name: config.node_name.clone(),
        host_ips: host_ips.clone(),
        allocatable_cpu_millis: allocatable.cpu_millis,
        allocatable_memory_bytes: allocatable.memory_bytes,
        allocatable_ephemeral_storage_bytes: allocatable.ephemeral_storage_bytes,
    };
    let cgroups = Hierarchy::detect();
    let Parts { runtime, link, events, statuses, policies, devices } = parts;
    Shared {
        images: Images::new(runtime.clone(), link.clone(), events.clone())
            .with_record(crate::worker::pulled_images::Record::under(&config.root_dir))
            .with_access(Access::new(&config.root_dir, config.pods.image_access.clone()))
            .with_providers(&config.pods.credential_providers)
            .with_parallel_pulls(config.parallel_pulls()),
        volumes: Volumes::new(paths.clone(), link.clone(), node.clone()),
        runtime,
        link,
        events,
        devices,
        statuses,
        policies,
        paths,
        dns: ClusterDns {
            servers: config.cluster_dns.clone(),
            domain: config.cluster_domain.clone(),
            node: dns::node_resolver(&config.resolv_conf),
        },
        node,
        node_side: NodeSide { host_ips, runtime_name: runtime_name.to_owned() },
        resources: NodeResources {
            memory_bytes: capacity.memory_bytes,
            enforces_cpu_quota: config.enforces_cpu_quota,
            kills_whole_container: cgroups == Hierarchy::V2 && !config.resources.oom_kills_one_process,
        },
        cgroups,
        cgroup_driver: config.cgroup_driver,
        cgroup_settings: config
            .resources
            .cgroups
            .clone()
            .on_host(cgroups, capacity.allocatable_above(config.reserved, &config.thresholds).memory_bytes),
        settings: Settings { resolv_conf: Some(config.resolv_conf.clone()), ..config.pods.clone() },
        sysctls: config.sysctls.clone(),
        network_problem,
        sandbox_slots: Semaphore::new(limits::PARALLEL_SANDBOXES),
        start_slots: Semaphore::new(limits::PARALLEL_STARTS),
    }
}

fn registration(
    config: &NodeConfig,
    shared: &Shared,
    readiness: watch::Receiver<ready::Readiness>,
    pressure: watch::Receiver<Option<Pressure>>,
    container_runtime: &str,
) -> node::register::Registration {
    node::register::Registration {
        link: shared.link.clone(),
        runtime: shared.runtime.clone(),
        events: shared.events.clone(),
        devices: shared.devices.clone(),
        pressure,
        readiness,
        name: config.node_name.clone(),
        hostname: config.hostname.clone(),
        addresses: config.node_ips.clone(),
        port: config.listen.port(),
        labels: config.labels.clone(),
        taints: config.taints.clone(),
        cloud: config.cloud.clone(),
        max_pods: config.max_pods,
        reserved: config.reserved,
        thresholds: config.thresholds,
        paths: shared.paths.clone(),
        system: node::info::system(container_runtime),
    }
}

fn identity(config: &NodeConfig) -> Result<serve::tls::Identity, serve::Error> {
    let files = match &config.serving_files {
        Some(pair) => pair.clone(),
        None => {
            let folder = config.root_dir.join("pki");
            let pair = serve::tls::self_signed(&folder, &config.node_name, &config.node_ips)?;
            match config.serving_rotation() {
                Some(serving) => {
                    serve::tls::seed(&serving.file, pair)?;
                    (serving.file.clone(), serving.file)
                }
                None => serve::tls::own_files(&folder),
            }
        }
    };
    Ok(serve::tls::Identity { files, client_ca_pem: config.client_ca_pem.clone() })
}
