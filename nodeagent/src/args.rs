//! Defines the kubelet's flags and turns them into a `NodeConfig`.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use balsa_client::ClientConfig;
use k8s_openapi::api::core::v1::Taint;

use crate::api_link::USER_AGENT;
use crate::config::{NodeConfig, RuntimeChoice};
use crate::config_file::read;
use crate::error::Error;
use crate::host::thresholds::Thresholds;
use crate::node::cloud::CloudFlags;
use crate::node::info;
use crate::pod::sysctls;
use crate::{cgroup, kubelet_config};

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// File with a KubeletConfiguration, a KubeProxyConfiguration or both. Flags override its fields
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Kubeconfig for the API server. Without it, the node runs only static pods
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Node name [default: the hostname]
    #[arg(long)]
    pub hostname_override: Option<String>,
    /// IP addresses to advertise for this node, at most one IPv4 and one IPv6
    #[arg(long, value_delimiter = ',')]
    pub node_ip: Vec<IpAddr>,
    /// Labels to register the node with, as key=value
    #[arg(long, value_delimiter = ',')]
    pub node_labels: Vec<String>,
    /// Taints to register the node with, as key=value:effect
    #[arg(long, value_delimiter = ',')]
    pub register_with_taints: Vec<String>,
    #[command(flatten)]
    pub cloud: CloudFlags,
    #[command(flatten)]
    pub placement: crate::placement::settings::PlacementFlags,
    /// Create the Node object, and keep its status and Lease up to date
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub register_node: bool,
    /// Directory for volumes, pod files and plugin sockets
    #[arg(long, default_value = "/var/lib/kubelet")]
    pub root_dir: PathBuf,
    /// CRI socket of an existing container runtime. Without it, the agent starts its own containerd in <root-dir>/runtime
    #[arg(long, value_name = "SOCKET")]
    pub container_runtime_endpoint: Option<PathBuf>,
    /// Nameserver addresses for pods that use cluster DNS
    #[arg(long, value_delimiter = ',')]
    pub cluster_dns: Vec<IpAddr>,
    /// DNS domain of the cluster [default: cluster.local]
    #[arg(long)]
    pub cluster_domain: Option<String>,
    /// File that lists the upstream nameservers [default: /etc/resolv.conf]
    #[arg(long, value_name = "FILE")]
    pub resolv_conf: Option<PathBuf>,
    /// Directory of static pod manifests
    #[arg(long, value_name = "DIR")]
    pub pod_manifest_path: Option<PathBuf>,
    /// IP address that the kubelet API (logs, exec, metrics) listens on [default: all addresses]
    #[arg(long)]
    pub address: Option<IpAddr>,
    /// Port of the kubelet API [default: 10250]
    #[arg(long)]
    pub port: Option<u16>,
    /// CA bundle that verifies client certificates on the kubelet API
    #[arg(long, value_name = "FILE")]
    pub client_ca_file: Option<PathBuf>,
    /// Serving certificate of the kubelet API [default: a self-signed one in <root-dir>/pki]
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file")]
    pub tls_cert_file: Option<PathBuf>,
    /// Private key for --tls-cert-file
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    pub tls_private_key_file: Option<PathBuf>,
    /// Maximum number of pods on this node [default: 110]
    #[arg(long)]
    pub max_pods: Option<u32>,
    /// Thresholds that evict pods immediately, such as memory.available<100Mi,nodefs.available<10%. Replaces all default thresholds
    #[arg(long, value_name = "THRESHOLDS", value_parser = Thresholds::parse)]
    pub eviction_hard: Option<Thresholds>,
    #[command(flatten)]
    pub resources: crate::resources::Flags,
    /// Driver that creates pod cgroups. It must match the container runtime's [default: cgroupfs]
    #[arg(long)]
    pub cgroup_driver: Option<cgroup::Driver>,
    /// Port that serves /healthz over plain HTTP on localhost; 0 disables it [default: 0]
    #[arg(long)]
    pub healthz_port: Option<u16>,
    #[command(flatten)]
    pub pods: crate::worker::settings::PodFlags,
    /// Pull images one after another instead of in parallel [default: false]
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub serialize_image_pulls: Option<bool>,
    /// Renew the client certificate in --kubeconfig through a CertificateSigningRequest before it expires
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    pub rotate_certificates: Option<bool>,
    /// Throttle containers at their CPU limits [default: true]
    #[arg(long)]
    pub cpu_cfs_quota: Option<bool>,
    /// Sysctls that pods may set in addition to the safe ones, such as kernel.msg*,net.core.somaxconn
    #[arg(long, value_name = "PATTERNS", value_delimiter = ',')]
    pub allowed_unsafe_sysctls: Vec<String>,
    #[command(flatten)]
    pub services: balsa_network::Args,
}

impl Args {
    #[doc(hidden)]
    pub fn into_node_config(self) -> Result<NodeConfig, Error> {
        let mut config = NodeConfig::in_data_dir(&self.root_dir.join("runtime"));
        config.root_dir.clone_from(&self.root_dir);
        config.services = self.services.clone();
        config.services.pod_network = self.services.network_mode().is_own();
        config.pod_logs_dir = PathBuf::from(crate::config::POD_LOGS_DIR);
        // This flag comes first, because the clientCAFile that it overrules need not exist.
        config.client_ca_pem = self.client_ca_file.as_deref().map(read).transpose()?;
        config.server.client_ca_file.clone_from(&self.client_ca_file);
        if let Some(path) = &self.config {
            kubelet_config::apply_file(path, &mut config)?;
        }
        self.apply_identity(&mut config)?;
        config.pods.apply_flags(&self.pods)?;
        self.apply_paths(&mut config)?;
        self.apply_behaviour(&mut config);
        if let Some(path) = &self.kubeconfig {
            config.client = Some(ClientConfig::from_kubeconfig(path, USER_AGENT)?);
        }
        let notes = self.placement.apply(&mut config.placement, &mut config.reserved);
        config.notes.extend(notes.map_err(Error::Flag)?);
        if config.client.is_none() && config.static_pod_dir.is_none() {
            let sentence =
                "nothing to run: give --kubeconfig to join a cluster, or --pod-manifest-path for static pods";
            return Err(Error::Flag(sentence.to_owned()));
        }
        Ok(config)
    }

    fn apply_identity(&self, config: &mut NodeConfig) -> Result<(), Error> {
        if let Some(name) = &self.hostname_override {
            config.node_name.clone_from(name);
            config.hostname.clone_from(name);
        }
        if !self.node_ip.is_empty() {
            config.node_ips = info::chosen_addresses(&self.node_ip)
                .map_err(|why| Error::Flag(format!("--node-ip: {why}")))?;
        }
        for label in &self.node_labels {
            let (key, value) = label.split_once('=').unwrap_or((label, ""));
            config.labels.insert(key.to_owned(), value.to_owned());
        }
        for taint in &self.register_with_taints {
            config.taints.push(parse_taint(taint)?);
        }
        let of_file = std::mem::replace(&mut config.cloud, self.cloud.clone());
        if config.cloud.provider_id.is_empty() {
            config.cloud.provider_id = of_file.provider_id;
        }
        config.register_node &= self.register_node;
        config.max_pods = self.max_pods.unwrap_or(config.max_pods);
        config.thresholds = self.eviction_hard.unwrap_or(config.thresholds);
        self.resources.apply(config)?;
        if !self.allowed_unsafe_sysctls.is_empty() {
            let allowed = sysctls::Allowed::with_unsafe(&self.allowed_unsafe_sysctls);
            config.sysctls =
                allowed.map_err(|error| Error::Flag(format!("--allowed-unsafe-sysctls: {error}")))?;
        }
        config.enforces_cpu_quota = self.cpu_cfs_quota.unwrap_or(config.enforces_cpu_quota);
        Ok(())
    }

    fn apply_behaviour(&self, config: &mut NodeConfig) {
        config.healthz.set_port(self.healthz_port.unwrap_or(config.healthz.port()));
        config.serializes_pulls = self.serialize_image_pulls.unwrap_or(config.serializes_pulls);
        config.rotates_certificates = self.rotate_certificates.unwrap_or(config.rotates_certificates);
        config.kubeconfig.clone_from(&self.kubeconfig);
        config.cgroup_driver = self.cgroup_driver.unwrap_or(config.cgroup_driver);
        if !config.cgroup_driver.is_available() {
            config
                .notes
                .push("systemd does not run on this machine; the cgroup driver is cgroupfs".to_owned());
            config.cgroup_driver = cgroup::Driver::Cgroupfs;
        }
        if let RuntimeChoice::Supervised(containerd) = &mut config.runtime {
            containerd.cgroup_driver = config.cgroup_driver;
        }
    }

    fn apply_paths(&self, config: &mut NodeConfig) -> Result<(), Error> {
        if let Some(socket) = &self.container_runtime_endpoint {
            config.runtime = RuntimeChoice::Endpoint(socket.clone());
        }
        if !self.cluster_dns.is_empty() {
            if !config.cluster_dns.is_empty() && config.cluster_dns != self.cluster_dns {
                config.notes.push(format!("--cluster-dns overrules clusterDNS with {:?}", self.cluster_dns));
            }
            config.cluster_dns.clone_from(&self.cluster_dns);
        }
        if let Some(domain) = &self.cluster_domain {
            config.cluster_domain.clone_from(domain);
        }
        if let Some(path) = &self.resolv_conf {
            config.resolv_conf.clone_from(path);
        }
        if let Some(path) = &self.pod_manifest_path {
            config.static_pod_dir = Some(path.clone());
        }
        let address = info::listening_address(self.address.unwrap_or(config.listen.ip()), &config.node_ips);
        config.listen = SocketAddr::new(address, self.port.unwrap_or(config.listen.port()));
        if let (Some(cert), Some(key)) = (&self.tls_cert_file, &self.tls_private_key_file) {
            config.serving_files = Some((cert.clone(), key.clone()));
        }
        Ok(())
    }
}

/// `key=value:effect` or `key:effect`.
fn parse_taint(text: &str) -> Result<Taint, Error> {
    let bad = || Error::Flag(format!("--register-with-taints: {text:?} is not key=value:effect"));
    let (key, effect) = text.rsplit_once(':').ok_or_else(bad)?;
    let (key, value) = key.split_once('=').map_or((key, None), |(key, value)| (key, Some(value.to_owned())));
    if key.is_empty() || !matches!(effect, "NoSchedule" | "PreferNoSchedule" | "NoExecute") {
        return Err(bad());
    }
    Ok(Taint { key: key.to_owned(), value, effect: effect.to_owned(), time_added: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taints_need_a_known_effect() {
        let taint = parse_taint("dedicated=gpu:NoSchedule").unwrap();
        assert_eq!((taint.key.as_str(), taint.value.as_deref()), ("dedicated", Some("gpu")));
        assert!(parse_taint("k:Sometimes").is_err() && parse_taint("novalue").is_err());
    }
}
