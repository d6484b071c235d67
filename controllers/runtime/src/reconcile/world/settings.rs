//! What the operator decided and the planners obey. Part of the World, so that a plan stays a function of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::Features;
use ipnet::IpNet;
use jiff::tz::TimeZone;

use super::provider::Cloud;
use crate::flags::autoscaler::AutoscalerFlags;
use crate::token_key::TokenKey;

#[derive(Clone, Debug)]
pub struct Settings {
    /// How long a node may be silent before it counts as gone (`--node-monitor-grace-period`).
    pub node_monitor_grace_period: Duration,
    /// Nodes a second whose pods are driven off (`--node-eviction-rate`); in a zone that is partly lost and large
    /// (`--secondary-node-eviction-rate`).
    pub node_eviction_rate: f32,
    pub secondary_node_eviction_rate: f32,
    /// Nodes above which a zone is large (`--large-cluster-size-threshold`).
    pub large_cluster_size_threshold: usize,
    /// Share of a zone's nodes that are not Ready from which on it is partly lost (`--unhealthy-zone-threshold`).
    pub unhealthy_zone_threshold: f32,
    /// Range that pod networks are cut from; nodes get none when empty (`--cluster-cidr`, `--allocate-node-cidrs`).
    pub cluster_cidrs: Vec<IpNet>,
    /// Prefix length of a node's IPv4 and IPv6 pod network (`--node-cidr-mask-size-ipv4`, `-ipv6`).
    pub node_cidr_mask_size_ipv4: u8,
    pub node_cidr_mask_size_ipv6: u8,
    /// PEM that is published as `kube-root-ca.crt` in every namespace (`--root-ca-file`).
    pub root_ca_pem: Option<String>,
    /// Finished pods above this number are deleted; 0 keeps all (`--terminated-pod-gc-threshold`).
    pub terminated_pod_gc_threshold: usize,
    /// Endpoints in one slice (`--max-endpoints-per-slice`).
    pub max_endpoints_per_slice: usize,
    /// How long a new node may take to report for the first time (`--node-startup-grace-period`).
    pub node_startup_grace_period: Duration,
    /// No pod network overlaps these (`--service-cluster-ip-range`).
    pub service_cidrs: Vec<IpNet>,
    /// Token Secrets are left alone without it (`--service-account-private-key-file`).
    pub token_key: Option<Arc<TokenKey>>,
    /// An unused token is invalidated, and then deleted, after this long (`--legacy-service-account-token-clean-up-period`).
    pub legacy_token_clean_up_period: Duration,
    pub features: Features,
    /// Whether claims are handed to provisioners (`--enable-dynamic-provisioning`).
    pub provisions_volumes: bool,
    /// Whether a mounted volume is detached from a failed node after a time (`--disable-force-detach-on-timeout`).
    pub forces_detach: bool,
    pub cloud: Cloud,
    /// Whether LoadBalancer Services get the nodes' addresses. Unset, they are left alone (`--node-load-balancer`).
    pub node_load_balancer: Option<bool>,
    pub signing: Signing,
    pub autoscaler: AutoscalerFlags,
    /// The zone of a CronJob that names none.
    pub local_time_zone: TimeZone,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            node_monitor_grace_period: Duration::from_secs(40),
            node_eviction_rate: 0.1,
            secondary_node_eviction_rate: 0.01,
            large_cluster_size_threshold: 50,
            unhealthy_zone_threshold: 0.55,
            cluster_cidrs: Vec::new(),
            node_cidr_mask_size_ipv4: 24,
            node_cidr_mask_size_ipv6: 64,
            root_ca_pem: None,
            terminated_pod_gc_threshold: 12_500,
            max_endpoints_per_slice: 100,
            node_startup_grace_period: Duration::from_secs(60),
            service_cidrs: Vec::new(),
            token_key: None,
            legacy_token_clean_up_period: Duration::from_secs(365 * 24 * 3600),
            features: Features::default(),
            provisions_volumes: true,
            forces_detach: true,
            cloud: Cloud::default(),
            node_load_balancer: None,
            signing: Signing::default(),
            autoscaler: AutoscalerFlags::default(),
            local_time_zone: TimeZone::UTC,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Signing {
    /// By signer name. Requests for other signers are left alone.
    pub authorities: BTreeMap<&'static str, Files>,
    pub longest: Duration,
}

#[derive(Clone, Debug)]
pub struct Files {
    pub cert: String,
    pub key: String,
}
