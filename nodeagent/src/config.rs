//! Holds the settings of one node agent.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};
use std::time::Duration;

use balsa_base::flags::gates;
use balsa_base::flags::kubernetes::{Features, Gate};
use balsa_client::ClientConfig;
use k8s_openapi::api::core::v1::Taint;

pub use crate::compat::config::{Config, ResourceSettings};
use crate::host::capacity::Reserved;
use crate::host::thresholds::Thresholds;
use crate::node::cloud::CloudFlags;
use crate::node::info;
use crate::pod::paths::Paths;
use crate::pod::sysctls;
use crate::rotation::Rotation;
use crate::rotation::serving::Serving;
use crate::runtime::containerd;
use crate::serve::rotate;
use crate::{cgroup, limits};
use crate::{devices, eviction, image_gc, shutdown};

/// The feature gates that turn off a part of the agent's API.
pub(crate) const SERVER_GATES: [Gate; 4] =
    [Gate::ComponentFlagz, Gate::ComponentStatusz, Gate::ContainerCheckpoint, Gate::PodsApi];

/// Which runtime is used.
#[derive(Debug, Clone)]
pub enum RuntimeChoice {
    /// A CRI v1 socket of somebody else.
    Endpoint(PathBuf),
    /// containerd as our child.
    Supervised(containerd::Config),
}

#[doc(hidden)]
#[derive(Clone)]
pub struct NodeConfig {
    pub node_name: String,
    pub hostname: String,
    pub node_ips: Vec<IpAddr>,
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
    pub cloud: CloudFlags,
    pub register_node: bool,
    /// Volumes, certificates and pod files.
    pub root_dir: PathBuf,
    pub pod_logs_dir: PathBuf,
    /// `None`: no control plane, static pods alone.
    pub client: Option<ClientConfig>,
    pub runtime: RuntimeChoice,
    pub cluster_dns: Vec<IpAddr>,
    pub cluster_domain: String,
    pub resolv_conf: PathBuf,
    pub static_pod_dir: Option<PathBuf>,
    pub listen: SocketAddr,
    /// PEM; clients of our own API must be signed by it.
    pub client_ca_pem: Option<Vec<u8>>,
    /// Certificate and key, read again when they change; `None`: self-signed, kept in `root_dir/pki`.
    pub serving_files: Option<(PathBuf, PathBuf)>,
    pub(crate) server: ServerSettings,
    /// The pods API is served only with this. It needs Kubernetes' protobuf tables, which this crate does not have.
    pub pod_encoder: Option<crate::serve::pods_api::Encoder>,
    pub max_pods: u32,
    pub reserved: Reserved,
    pub(crate) resources: Protection,
    pub(crate) event_rate: crate::event::Rate,
    /// Below which the node is under pressure.
    pub thresholds: Thresholds,
    pub enforces_cpu_quota: bool,
    /// The CPU, memory and topology managers.
    pub placement: crate::placement::settings::Settings,
    /// With `allowedUnsafeSysctls`.
    pub sysctls: sysctls::Allowed,
    pub pods: crate::worker::settings::Settings,
    pub log_rotation: rotate::Policy,
    /// Service proxy, cluster DNS and pod network.
    pub services: balsa_network::Args,
    pub(crate) proxy_host: ProxyHost,
    /// The proxy's own way to the API server; `None`: that of `client`.
    pub proxy_client: Option<ClientConfig>,
    /// How long a pressure condition outlasts its shortage.
    pub pressure_transition: Duration,
    pub cgroup_driver: cgroup::Driver,
    pub serializes_pulls: bool,
    pub max_parallel_pulls: Option<NonZeroU16>,
    /// Port 0: not served.
    pub healthz: SocketAddr,
    pub rotates_certificates: bool,
    /// The file that `client` was read from.
    pub kubeconfig: Option<PathBuf>,
    /// Settings that act differently than they say; each is logged at the start.
    pub notes: Vec<String>,
}

/// Protects the node's memory, disks and processors.
#[derive(Debug, Clone, Default)]
pub(crate) struct Protection {
    pub eviction: eviction::Settings,
    pub image_gc: image_gc::Policy,
    pub cgroups: cgroup::Settings,
    pub shutdown: shutdown::Settings,
    pub oom_kills_one_process: bool,
}

/// Configures the agent's own API.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServerSettings {
    pub is_disabled: bool,
    pub tls: balsa_base::tls_choice::TlsChoice,
    pub requests_certificate: bool,
    pub client_ca_file: Option<PathBuf>,
    pub restrictions: crate::serve::Restrictions,
}

/// Configures the host for the service proxy.
#[derive(Debug, Clone, Default)]
pub(crate) struct ProxyHost {
    pub conntrack: crate::host::conntrack::Settings,
    pub ports: crate::serve::proxy_ports::Ports,
    pub makes_util_chains: bool,
    pub options: balsa_network::Options,
}

impl Protection {
    /// Finds the mistakes that involve several settings, once file and flags are applied.
    pub(crate) fn mistakes(&self) -> impl Iterator<Item = String> {
        let checks =
            [self.eviction.check(), self.image_gc.check(), self.cgroups.check(), self.shutdown.check()];
        checks.into_iter().filter_map(Result::err)
    }
}

/// Where stock has the logs of pods, and where collectors look for them.
pub const POD_LOGS_DIR: &str = "/var/log/pods";
pub(crate) const USUAL_RESOLV_CONF: &str = "/etc/resolv.conf";
/// The stock port of the agent's own API.
pub const PORT: u16 = 10250;

impl NodeConfig {
    /// Stock defaults, with everything of this node below `data_dir` and containerd as a child.
    pub fn in_data_dir(data_dir: &Path) -> Self {
        let hostname = info::hostname();
        Self {
            node_name: hostname.clone(),
            hostname,
            node_ips: vec![info::default_address()],
            labels: BTreeMap::new(),
            taints: Vec::new(),
            cloud: CloudFlags::default(),
            register_node: true,
            root_dir: data_dir.join("kubelet"),
            pod_logs_dir: data_dir.join("pod-logs"),
            client: None,
            runtime: RuntimeChoice::Supervised(containerd::Config::under(data_dir)),
            cluster_dns: Vec::new(),
            cluster_domain: "cluster.local".to_owned(),
            resolv_conf: PathBuf::from(USUAL_RESOLV_CONF),
            static_pod_dir: None,
            listen: SocketAddr::from(([0, 0, 0, 0], PORT)),
            client_ca_pem: None,
            serving_files: None,
            server: ServerSettings::default(),
            pod_encoder: None,
            max_pods: 110,
            reserved: Reserved::default(),
            resources: Protection::default(),
            event_rate: Default::default(),
            thresholds: Thresholds::default(),
            enforces_cpu_quota: true,
            placement: Default::default(),
            sysctls: sysctls::Allowed::default(),
            pods: Default::default(),
            log_rotation: rotate::Policy { max_bytes: 10 << 20, max_files: 5 },
            services: balsa_network::Args::default(),
            proxy_host: ProxyHost::default(),
            proxy_client: None,
            pressure_transition: Duration::from_secs(300),
            cgroup_driver: cgroup::Driver::default(),
            serializes_pulls: false,
            max_parallel_pulls: None,
            healthz: SocketAddr::from(([127, 0, 0, 1], 0)),
            rotates_certificates: false,
            kubeconfig: None,
            notes: Vec::new(),
        }
    }

    /// Turns graceful shutdown on where systemd runs, unless the configuration file decides.
    pub fn with_graceful_shutdown(mut self) -> Self {
        if cgroup::Driver::Systemd.is_available() {
            self.resources.shutdown.enable_by_default();
        }
        self
    }

    pub(crate) fn paths(&self) -> Paths {
        Paths { root_dir: self.root_dir.clone(), pod_logs_dir: self.pod_logs_dir.clone() }
    }

    pub(crate) fn devices(&self) -> devices::Config {
        devices::Config {
            paths: self.paths(),
            placement: self.placement.clone(),
            reserved: self.reserved,
            thresholds: self.thresholds,
            node_name: self.client.is_some().then(|| self.node_name.clone()),
        }
    }

    /// Takes `NAME=true|false` pairs. A gate that they do not name keeps its value.
    pub fn set_feature_gates(&mut self, text: &str) {
        let features = &mut self.server.restrictions.features;
        let values = SERVER_GATES.map(|gate| {
            format!("{}={}", gate.name(), gates::value(text, gate.name()).unwrap_or(features.is_on(gate)))
        });
        *features = Features::of(&values.join(","));
        if let Some(is_on) = gates::value(text, "MemoryQoS") {
            self.resources.cgroups.memory_qos.is_disabled = !is_on;
        }
    }

    pub(crate) fn eviction(&self) -> eviction::Config {
        eviction::Config {
            thresholds: self.thresholds,
            settings: self.resources.eviction.clone(),
            pressure_transition: self.pressure_transition,
            reserved_memory_bytes: self.reserved.memory_bytes,
        }
    }

    pub(crate) fn image_gc(&self) -> image_gc::Config {
        let supervises_runtime = matches!(self.runtime, RuntimeChoice::Supervised(_));
        image_gc::Config { policy: self.resources.image_gc, supervises_runtime }
    }

    pub(crate) fn parallel_pulls(&self) -> usize {
        let most = self.max_parallel_pulls.map_or(limits::PARALLEL_PULLS, |count| count.get().into());
        if self.serializes_pulls { 1 } else { most }
    }

    /// A certificate that is given wins. `balsa up` gives one that the cluster signs and renews.
    pub(crate) fn serving_rotation(&self) -> Option<Serving> {
        let is_wanted = self.server.requests_certificate && self.serving_files.is_none();
        Some(Serving {
            file: self.root_dir.join("pki/kubelet-server-current.pem"),
            client: self.client.clone().filter(|_| is_wanted)?,
            node_name: self.node_name.clone(),
            addresses: self.node_ips.clone(),
        })
    }

    pub(crate) fn rotation(&self) -> Option<Rotation> {
        let kubeconfig = self.kubeconfig.clone().filter(|_| self.rotates_certificates)?;
        Some(Rotation { kubeconfig, cert_dir: self.root_dir.join("pki"), node_name: self.node_name.clone() })
    }
}
