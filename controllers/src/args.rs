//! Parses the flags of `balsa controllers` and `balsa cloud-controllers`, which have upstream's names.
//!
//! A flag acts, or is refused with a reason (`args/refused.rs`). `args/stock-flags.txt` lists all of stock's.

#[cfg(test)]
mod args_test;
pub mod cloud;
mod cloud_refused;
mod config_fields;
mod config_file;
mod refused;
mod workers;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::{Features, LogFlags, gates};
use balsa_base::flags::{Refused, duration, value};
use balsa_client::ClientConfig;
use balsa_controller_runtime::election::{self};
use balsa_controller_runtime::error::{Error, read_file};
use balsa_controller_runtime::flags::autoscaler::AutoscalerFlags;
use balsa_controller_runtime::flags::{self, client_config, number, period};
use balsa_controller_runtime::health::{self};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::provider::Cloud;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::token_key::TokenKey;
use clap::{ArgAction, Args};
use ipnet::IpNet;
use jiff::tz::TimeZone;
use tracing::warn;

use self::config_file::ConfigFile;
use self::refused::KubeControllerManager;
use self::workers::Workers;
pub use crate::compat::args::*;
use crate::identity::certificates::SigningFlags;
use crate::manager::ManagerConfig;
use crate::registry;

#[derive(Args, Clone, Debug)]
pub struct ControllersArgs {
    #[command(flatten)]
    _refused: Refused<KubeControllerManager>,
    #[command(flatten)]
    file: ConfigFile,
    /// Kubeconfig with the address of the API server and the credentials to use
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// URL of the API server; overrides the one in the kubeconfig
    #[arg(long, default_value = "")]
    pub master: String,
    /// Comma-separated controllers to run: `*` enables the default set, `NAME` enables one, `-NAME` disables one
    #[arg(long, value_parser = registry::check, default_value = "*", allow_hyphen_values = true)]
    pub controllers: Vec<String>,
    #[command(flatten)]
    pub health: health::flags::HealthArgs,
    #[command(flatten)]
    pub election: election::ElectionArgs,
    /// Name of the Lease used for leader election
    #[arg(long, default_value = "kube-controller-manager")]
    pub leader_elect_resource_name: String,
    /// Assign each node a pod CIDR from --cluster-cidr
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value_t = false,
          default_missing_value = "true")]
    pub allocate_node_cidrs: bool,
    /// Pod CIDRs of the cluster, at most one per IP family; used with --allocate-node-cidrs
    #[arg(long, value_delimiter = ',', value_name = "CIDR")]
    pub cluster_cidr: Vec<IpNet>,
    /// Prefix length of each node's pod CIDR; in a dual-stack cluster it applies to IPv4
    #[arg(long, overrides_with = "node_cidr_mask_size_ipv4")]
    pub node_cidr_mask_size: Option<u8>,
    /// Prefix length of each node's IPv4 pod CIDR
    #[arg(long, default_value_t = 24)]
    pub node_cidr_mask_size_ipv4: u8,
    /// Prefix length of each node's IPv6 pod CIDR
    #[arg(long, default_value_t = 64)]
    pub node_cidr_mask_size_ipv6: u8,
    /// How long a node may miss heartbeats before it is marked unreachable
    #[arg(long, default_value = "40s", value_parser = duration::parse)]
    pub node_monitor_grace_period: Duration,
    /// Failed nodes drained per second in a healthy zone
    #[arg(long, default_value_t = 0.1, value_parser = number::<f32>)]
    pub node_eviction_rate: f32,
    /// Failed nodes drained per second in an unhealthy zone; 0 if it has at most --large-cluster-size-threshold nodes
    #[arg(long, default_value_t = 0.01, value_parser = number::<f32>)]
    pub secondary_node_eviction_rate: f32,
    /// Evictions stop in an unhealthy zone with at most this many nodes; larger zones use --secondary-node-eviction-rate
    #[arg(long, default_value_t = 50)]
    pub large_cluster_size_threshold: usize,
    /// A zone is unhealthy when this fraction of its nodes, and at least three, are not Ready
    #[arg(long, default_value_t = 0.55, value_parser = number::<f32>)]
    pub unhealthy_zone_threshold: f32,
    /// CA bundle to publish in every namespace as the ConfigMap kube-root-ca.crt; defaults to the CA in --kubeconfig
    #[arg(long, value_name = "FILE", default_value = "")]
    pub root_ca_file: String,
    /// Number of Succeeded and Failed pods to keep in the cluster; 0 keeps all
    #[arg(long, default_value_t = 12_500)]
    pub terminated_pod_gc_threshold: usize,
    /// Maximum number of endpoints in one EndpointSlice, from 1 to 1000
    #[arg(long, default_value_t = 100)]
    pub max_endpoints_per_slice: usize,
    /// How long a new node may take to report its first status before it is marked unreachable
    #[arg(long, default_value = "1m", value_parser = duration::parse)]
    pub node_startup_grace_period: Duration,
    /// Service CIDRs of the cluster; no node is assigned a pod CIDR that overlaps them
    #[arg(long, value_delimiter = ',', value_name = "CIDR")]
    pub service_cluster_ip_range: Vec<IpNet>,
    /// Cluster name shown in the log and in the metric balsa_cluster_info
    #[arg(long, default_value = "kubernetes")]
    pub cluster_name: String,
    /// RSA or ECDSA private key (PEM) that signs the tokens in service account token Secrets
    #[arg(long, value_name = "FILE", default_value = "")]
    pub service_account_private_key_file: String,
    /// Invalidate an auto-generated token Secret that is unused for this long, and delete it after the same time again
    #[arg(long, default_value = "8760h", value_parser = period)]
    pub legacy_service_account_token_clean_up_period: Duration,
    /// Send each controller's writes as its own service account in kube-system
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = false, value_parser = value::boolean)]
    pub use_service_account_credentials: bool,
    /// Run the garbage collector, which deletes objects whose owners no longer exist
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub enable_garbage_collector: bool,
    /// Ask the StorageClass's provisioner for a volume when no existing volume matches a claim
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub enable_dynamic_provisioning: bool,
    /// Never detach a mounted volume from a failed node, unless the node has the out-of-service taint
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = false, value_parser = value::boolean)]
    pub disable_force_detach_on_timeout: bool,
    /// Give LoadBalancer Services the nodes' own addresses. With false, take those addresses back and explain pending Services in events
    #[arg(long, num_args = 0..=1, default_missing_value = "true", value_parser = value::boolean)]
    node_load_balancer: Option<bool>,
    #[command(flatten)]
    pub signing: SigningFlags,
    #[command(flatten)]
    pub autoscaler: AutoscalerFlags,
    #[command(flatten)]
    pub workers: Workers,
    #[command(flatten)]
    pub log: LogFlags,
    /// Feature gates of Kubernetes 1.37, as comma-separated NAME=true|false pairs
    #[arg(long, default_value = "", value_parser = gates::parse)]
    pub feature_gates: String,
}

impl ControllersArgs {
    #[doc(hidden)]
    pub fn load(mut self) -> Result<ManagerConfig, Error> {
        if let Some(merged) = self.file.merged()? {
            self = merged;
        }
        match (self.node_cidr_mask_size, &self.cluster_cidr[..]) {
            (Some(mask), [IpNet::V6(_)]) => self.node_cidr_mask_size_ipv6 = mask,
            (Some(mask), _) => self.node_cidr_mask_size_ipv4 = mask,
            (None, _) => {}
        }
        let mut client = client_config(self.kubeconfig.as_ref(), "kube-controller-manager")?;
        if !self.master.is_empty() {
            client.server.clone_from(&self.master);
        }
        Ok(ManagerConfig {
            settings: self.settings(&client)?,
            client,
            cluster_name: self.cluster_name.clone(),
            uses_service_accounts: self.use_service_account_credentials,
            controllers: self.selected_controllers(),
            health: self.health.config(flags::CONTROLLERS_PORT),
            leader_election: self.election.config(&self.leader_elect_resource_name),
        })
    }

    fn settings(&self, client: &ClientConfig) -> Result<Settings, Error> {
        let root_ca_pem = match self.root_ca_file.as_str() {
            "" => String::from_utf8_lossy(&client.ca_pem).into_owned(),
            path => read_file("root-ca-file", path)?,
        };
        Ok(Settings {
            node_monitor_grace_period: self.node_monitor_grace_period,
            node_eviction_rate: self.node_eviction_rate,
            secondary_node_eviction_rate: self.secondary_node_eviction_rate,
            large_cluster_size_threshold: self.large_cluster_size_threshold,
            unhealthy_zone_threshold: self.unhealthy_zone_threshold,
            cluster_cidrs: self.allocated_cidrs()?,
            node_cidr_mask_size_ipv4: self.node_cidr_mask_size_ipv4,
            node_cidr_mask_size_ipv6: self.node_cidr_mask_size_ipv6,
            root_ca_pem: Some(root_ca_pem),
            terminated_pod_gc_threshold: self.terminated_pod_gc_threshold,
            max_endpoints_per_slice: self.max_endpoints_per_slice.clamp(1, 1000),
            node_startup_grace_period: self.node_startup_grace_period,
            service_cidrs: self.service_cluster_ip_range.clone(),
            token_key: self.token_key()?,
            legacy_token_clean_up_period: self.legacy_service_account_token_clean_up_period,
            features: Features::of(&self.feature_gates),
            provisions_volumes: self.enable_dynamic_provisioning,
            forces_detach: !self.disable_force_detach_on_timeout,
            cloud: Cloud::default(),
            node_load_balancer: self.node_load_balancer,
            signing: self.signing.settings()?,
            autoscaler: self.autoscaler.clone(),
            local_time_zone: TimeZone::try_system().unwrap_or(TimeZone::UTC),
        })
    }

    fn allocated_cidrs(&self) -> Result<Vec<IpNet>, Error> {
        if !self.allocate_node_cidrs {
            return Ok(Vec::new());
        }
        if self.cluster_cidr.is_empty() {
            return Err(Error::NoClusterCidr);
        }
        for cidr in &self.cluster_cidr {
            let mask = match cidr {
                IpNet::V4(_) => self.node_cidr_mask_size_ipv4,
                IpNet::V6(_) => self.node_cidr_mask_size_ipv6,
            };
            if cidr.subnets(mask).is_err() {
                return Err(Error::MaskTooWide { cidr: *cidr, mask });
            }
        }
        Ok(self.cluster_cidr.clone())
    }

    fn selected_controllers(&self) -> Vec<Controller> {
        let first = if self.enable_garbage_collector { "" } else { "-garbagecollector," };
        let list = format!("{first}{}", self.controllers.join(","));
        let features = Features::of(&self.feature_gates);
        registry::skipped(&list, features).iter().for_each(|line| warn!("{line}"));
        let selected = registry::PRESENT
            .iter()
            .filter(|entry| entry.is_selected(&list) && entry.missing_gate(features).is_none());
        selected.map(|entry| self.workers.applied_to(entry)).collect()
    }

    fn token_key(&self) -> Result<Option<Arc<TokenKey>>, Error> {
        let (flag, path) = ("service-account-private-key-file", &self.service_account_private_key_file);
        if path.is_empty() {
            return Ok(None);
        }
        let unusable = || Error::flag(flag, format!("{path} holds no RSA or ECDSA private key in PEM"));
        Ok(Some(Arc::new(TokenKey::from_pem(&read_file(flag, path)?).ok_or_else(unusable)?)))
    }
}
