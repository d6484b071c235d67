//! The settings that the first machine chooses, and that each machine receives when it joins.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV4};
use std::time::Duration;

use balsa_apiserver::pki::DEFAULT_LIFETIME;
use balsa_network::dual_stack::PerFamily;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterSettings {
    /// Random. It survives restores and the replacement of the CA.
    pub id: String,
    /// Each restore raises it.
    pub epoch: u64,
    /// Set by a restore on a machine from outside the cluster, until `--take-over`. The original may still run, so a
    /// spare leaves it the floating addresses and the backup destination.
    pub is_spare: bool,
    pub pod_range: PerFamily<IpNet>,
    pub service_range: PerFamily<IpNet>,
    pub domain: String,
    /// `HOST:PORT` of a balancer or a DNS name in front of the apiservers.
    pub control_plane_endpoint: Option<String>,
    /// Further names of every apiserver.
    pub tls_sans: Vec<String>,
    pub certificate_lifetime: Duration,
    /// A store that the machines do not run. Empty if they do.
    pub etcd_servers: Vec<String>,
    pub feature_gates: Option<String>,
    pub runtime_config: Option<String>,
    pub load_balancer_ranges: Vec<String>,
    /// Stays set once a range was given: Services with their finalizer need the cloud controllers to be deleted.
    pub has_cloud: bool,
    /// Off unless a new cluster or the administrator has set it, so that an upgrade opens no port.
    pub node_load_balancer: bool,
    pub pod_network: balsa_network::pod_network::Mode,
    pub ingress: bool,
    pub metrics_api: bool,
    pub applies_manifests: bool,
    pub local_storage: bool,
    pub exposes_metrics: bool,
    pub has_chaos: bool,
    /// The address that floats between the control planes, with the port of their apiservers.
    pub control_plane_vip: Option<SocketAddrV4>,
}

impl Default for ClusterSettings {
    fn default() -> Self {
        Self {
            id: String::new(),
            epoch: 0,
            is_spare: false,
            pod_range: IpNet::new_assert(Ipv4Addr::new(10, 244, 0, 0).into(), 16).into(),
            service_range: IpNet::new_assert(Ipv4Addr::new(10, 96, 0, 0).into(), 16).into(),
            domain: "cluster.local".to_owned(),
            control_plane_endpoint: None,
            tls_sans: Vec::new(),
            certificate_lifetime: DEFAULT_LIFETIME,
            etcd_servers: Vec::new(),
            feature_gates: None,
            runtime_config: None,
            load_balancer_ranges: Vec::new(),
            has_cloud: false,
            node_load_balancer: false,
            pod_network: Default::default(),
            ingress: true,
            metrics_api: true,
            applies_manifests: true,
            local_storage: true,
            exposes_metrics: false,
            has_chaos: false,
            control_plane_vip: None,
        }
    }
}

impl ClusterSettings {
    pub fn has_foreign_store(&self) -> bool {
        !self.etcd_servers.is_empty()
    }

    pub fn has_ipv6(&self) -> bool {
        self.pod_range.has_v6()
    }

    /// The networks of pods and Services.
    pub fn ranges(&self) -> impl Iterator<Item = IpNet> {
        self.pod_range.iter().chain(self.service_range.iter())
    }

    /// The address of the Service `kubernetes`.
    pub fn first_service(&self) -> IpAddr {
        self.service_address(1)
    }

    /// Every stock cluster has its DNS at the tenth address.
    pub fn dns_address(&self) -> IpAddr {
        self.service_address(10)
    }

    /// After a restore this may lead to the old cluster. Clients use [`super::State::endpoint_url`].
    pub fn endpoint_url(&self) -> Option<String> {
        let vip = self.control_plane_vip.map(|vip| vip.to_string());
        self.control_plane_endpoint.clone().or(vip).map(|endpoint| format!("https://{endpoint}"))
    }

    pub fn endpoint_host(&self) -> Option<&str> {
        let (host, _) = self.control_plane_endpoint.as_ref()?.rsplit_once(':')?;
        Some(host.trim_matches(['[', ']']))
    }

    fn service_address(&self, index: u32) -> IpAddr {
        match self.service_range.primary.network() {
            IpAddr::V4(base) => Ipv4Addr::from_bits(base.to_bits() | index).into(),
            IpAddr::V6(base) => Ipv6Addr::from_bits(base.to_bits() | u128::from(index)).into(),
        }
    }
}

/// Parses the address of an apiserver into `HOST:PORT`.
pub fn parse_endpoint(text: &str) -> Result<String, String> {
    let bare = text.trim_start_matches("https://").trim_end_matches('/').to_lowercase();
    match bare.parse::<http::uri::Authority>() {
        Ok(parsed) if parsed.host() == bare => Ok(format!("{bare}:6443")),
        Ok(parsed) if parsed.port().is_some() && !parsed.host().is_empty() && !bare.contains('@') => Ok(bare),
        Ok(_) | Err(_) => Err("give HOST or HOST:PORT, such as m1.example:6443".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn endpoints() {
        for (given, parsed) in [
            ("M1.example", Some("m1.example:6443")),
            ("https://10.0.0.1:443/", Some("10.0.0.1:443")),
            ("[fd00::1]", Some("[fd00::1]:6443")),
            ("m1:port", None),
            ("me@m1:1", None),
            ("http://m1", None),
            ("", None),
        ] {
            assert_eq!(super::parse_endpoint(given).ok().as_deref(), parsed, "{given}");
        }
    }
}
