//! Turns the flags into a validated configuration.

use std::cell::OnceCell;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::ops::RangeInclusive;
use std::sync::Arc;

use balsa_base::flags::kubernetes::{Features, ServingFlags};
use balsa_kinds::kinds::Kinds;
use http::uri::Authority;
use ipnet::IpNet;
use tokio::sync::watch;

use crate::admission::{AdmissionConfig, TolerationSeconds};
use crate::args::Args;
use crate::audit::AuditConfig;
use crate::authn::{AuthnConfig, Identities};
use crate::authz::AuthzConfig;
use crate::config_error::read;
use crate::egress::Egress;
use crate::encryption::EncryptionConfig;
use crate::flags::runtime_config;
use crate::flowcontrol::FlowControlConfig;
use crate::http::extension::Extension;
use crate::outbound::AggregationConfig;
use crate::pki::{Pki, PkiOptions, ServingFiles};
use crate::storage::{EtcdConfig, EtcdFiles};
use crate::timing::Timing;
use crate::trace::TracingConfig;

pub use crate::config_error::ConfigError;

const CLUSTER_DOMAIN: &str = "cluster.local";

/// What `run` needs; holds secrets, so it has no Debug.
pub struct Config {
    pub etcd: EtcdConfig,
    /// Replaces the servers of `etcd` while the server runs. An empty list is ignored.
    pub etcd_servers: Option<watch::Receiver<Vec<String>>>,
    pub etcd_files: EtcdFiles,
    pub features: Features,
    /// The built-in kinds that are served.
    pub kinds: Kinds,
    pub bind: SocketAddr,
    pub advertise_address: IpAddr,
    pub external_hostname: Option<Authority>,
    /// Whether this server writes the endpoints of the Service `kubernetes`.
    pub keeps_endpoints: bool,
    pub serving: ServingFiles,
    pub port: ServingFlags,
    pub timing: Timing,
    pub authn: AuthnConfig,
    pub authz: AuthzConfig,
    pub service_range: IpNet,
    /// Of the other address family.
    pub secondary_service_range: Option<IpNet>,
    pub node_ports: RangeInclusive<u16>,
    pub kubelet_ca_pem: String,
    pub kubelet_client: ServingFiles,
    pub kubelet_address_types: Vec<String>,
    pub admission: AdmissionConfig,
    pub flow_control: FlowControlConfig,
    pub tracing: Option<TracingConfig>,
    /// Set by a program that embeds the server; it has no flag.
    pub extension: Option<Arc<dyn Extension>>,
    pub aggregation: AggregationConfig,
    pub audit: Option<AuditConfig>,
    pub encryption: Option<EncryptionConfig>,
}

impl Args {
    /// Loads the configuration of a server that uses no egress proxy.
    #[doc(hidden)]
    pub fn load_direct(self) -> Result<Config, ConfigError> {
        self.load(&Egress::default())
    }

    pub(crate) fn load(self, egress: &Egress) -> Result<Config, ConfigError> {
        let authz = self.authorization.clone().load(egress).map_err(ConfigError::Auth)?;
        let mut admission = AdmissionConfig::from_flags(
            &self.enable_admission_plugins,
            &self.disable_admission_plugins,
            self.admission_control_config_file.as_deref(),
        )
        .map_err(ConfigError::Admission)?;
        admission.refuses_privileged = !self.allow_privileged;
        admission.routes_to_endpoints = self.aggregation.enable_aggregator_routing;
        admission.toleration_seconds = TolerationSeconds {
            not_ready: self.default_not_ready_toleration_seconds,
            unreachable: self.default_unreachable_toleration_seconds,
        };
        let tracing = self.tracing.config().map_err(ConfigError::Tracing)?;
        let flow_control = self.flow_control.config().map_err(ConfigError::FlowControl)?;
        let audit = self.audit.clone().load(egress).map_err(ConfigError::Audit)?;
        let encryption = self.encryption.clone().into_config().map_err(ConfigError::Encryption)?;
        let (service_range, secondary_service_range) = self.service_ranges()?;
        let node_ports = port_range(&self.service_node_port_range)?;
        let advertise_address = self.advertised(service_range)?;
        // Certificates of our own are made only if a file is not given.
        let own = OnceCell::new();
        let pki = || match own.get() {
            Some(pki) => Ok(pki),
            None => self.pki(advertise_address, service_range).map(|pki| own.get_or_init(|| pki)),
        };
        let authentication = self.authentication.clone();
        let identities = Identities {
            client_ca: match authentication.client_ca_file {
                Some(_) => String::new(),
                None => pki()?.ca_pem().to_owned(),
            },
            signing_key: match authentication.service_account_signing_key_file {
                Some(_) => String::new(),
                None => pki()?.token_key().private_pem.clone(),
            },
        };
        let mut authn =
            authentication.load(identities, authz.allows_everybody(), egress).map_err(ConfigError::Auth)?;
        let kubelet_ca_pem = match self.kubelet_certificate_authority.as_deref() {
            Some(path) => read(path)?,
            None => authn.client_ca_pem.clone(),
        };
        let serving = match (self.tls_cert_file.clone(), self.tls_private_key_file.clone()) {
            (Some(certificate), Some(key)) => ServingFiles { certificate, key },
            _ => pki()?.serving_files(),
        };
        let kubelet_client = match (self.kubelet_client_certificate.clone(), self.kubelet_client_key.clone())
        {
            (Some(certificate), Some(key)) => ServingFiles { certificate, key },
            _ => {
                pki()?.ensure_kubelet_client()?;
                pki()?.kubelet_client_files()
            }
        };
        let aggregation = self.aggregation.config(own.get())?;
        authn.request_headers.clone_from(&aggregation.request_headers);
        let features = Features::of(&self.feature_gates);
        if balsa_base::flags::gates::value(&self.feature_gates, "AllBeta") == Some(false) {
            tracing::warn!("--feature-gates=AllBeta=false has no effect: turn off each gate by name");
        }
        let etcd_files = EtcdFiles::new(self.etcd_cafile, self.etcd_certfile.zip(self.etcd_keyfile));
        Ok(Config {
            features,
            kinds: runtime_config::served(&self.runtime_config, features),
            etcd: EtcdConfig {
                servers: self.etcd_servers,
                prefix: self.etcd_prefix,
                tls: etcd_files.read()?,
            },
            etcd_servers: None,
            etcd_files,
            bind: SocketAddr::new(listening_address(self.bind_address, advertise_address), self.secure_port),
            advertise_address,
            external_hostname: self.external_hostname,
            keeps_endpoints: self.endpoint_reconciler_type == "lease",
            serving,
            port: self.port,
            timing: self.timing,
            kubelet_client,
            authn,
            authz,
            service_range,
            secondary_service_range,
            node_ports,
            kubelet_ca_pem,
            kubelet_address_types: self.kubelet_preferred_address_types,
            admission,
            flow_control,
            tracing,
            extension: None,
            aggregation,
            audit,
            encryption,
        })
    }

    fn service_ranges(&self) -> Result<(IpNet, Option<IpNet>), ConfigError> {
        let refuse = || ConfigError::Value {
            flag: "--service-cluster-ip-range",
            value: self.service_cluster_ip_range.clone(),
            expected: "one network like 10.96.0.0/16 with room for 8 addresses or more, or one of each family",
        };
        let parse = |text: &str| {
            let range: IpNet = text.trim().parse().ok()?;
            (range.max_prefix_len() - range.prefix_len() >= 3).then(|| range.trunc())
        };
        match self.service_cluster_ip_range.split(',').map(parse).collect::<Vec<_>>()[..] {
            [Some(only)] => Ok((only, None)),
            [Some(first), Some(second)] if first.addr().is_ipv6() != second.addr().is_ipv6() => {
                Ok((first, Some(second)))
            }
            _ => Err(refuse()),
        }
    }

    /// The address becomes an endpoint of the Service `kubernetes`, which has the family of `service_range`.
    fn advertised(&self, service_range: IpNet) -> Result<IpAddr, ConfigError> {
        let address =
            self.advertise_address.unwrap_or_else(|| reachable_address(self.bind_address, service_range));
        let is_endpoint = self.endpoint_reconciler_type == "lease" && !address.is_loopback();
        if is_endpoint && service_range.addr().is_ipv6() && address.is_ipv4() {
            let expected = "an IPv6 address, which the first --service-cluster-ip-range needs";
            return Err(ConfigError::Value {
                flag: "--advertise-address",
                value: address.to_string(),
                expected,
            });
        }
        Ok(address)
    }

    fn pki(&self, advertise_address: IpAddr, service_range: IpNet) -> Result<Pki, ConfigError> {
        let options = PkiOptions {
            host_name: host_name(),
            advertise_address,
            service_address: first_address(service_range),
            cluster_domain: CLUSTER_DOMAIN.to_owned(),
            extra_sans: self.tls_san.clone(),
        };
        let given =
            [&self.tls_cert_file, &self.kubelet_client_certificate, &self.aggregation.proxy_client_cert_file];
        Ok(Pki::ensure_shared(&self.cert_dir, &options, given.into_iter().flatten().cloned().collect())?)
    }
}

/// The ClusterIP of the `kubernetes` Service.
pub fn first_address(range: IpNet) -> IpAddr {
    range.hosts().find(|address| *address != range.network()).expect("a range has at least 8 addresses")
}

fn port_range(text: &str) -> Result<RangeInclusive<u16>, ConfigError> {
    let refuse = || ConfigError::Value {
        flag: "--service-node-port-range",
        value: text.to_owned(),
        expected: "a range like 30000-32767",
    };
    let (first, last) = text.split_once('-').ok_or_else(refuse)?;
    let (first, last) = (first.parse().map_err(|_| refuse())?, last.parse().map_err(|_| refuse())?);
    if first == 0 || first > last { Err(refuse()) } else { Ok(first..=last) }
}

#[expect(clippy::disallowed_methods, reason = "/proc does not wait for a disk")]
pub(crate) fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    name.trim().to_lowercase()
}

/// In stock, 0.0.0.0 covers IPv6 too.
fn listening_address(bind: IpAddr, advertised: IpAddr) -> IpAddr {
    if bind.is_unspecified() && advertised.is_ipv6() { Ipv6Addr::UNSPECIFIED.into() } else { bind }
}

/// The address of the interface that the default route leaves by; connecting a UDP socket sends nothing.
fn reachable_address(bind: IpAddr, service_range: IpNet) -> IpAddr {
    if !bind.is_unspecified() {
        return bind;
    }
    let (any, documentation_net) = match service_range {
        IpNet::V4(_) => ("0.0.0.0:0", "192.0.2.1:9"),
        IpNet::V6(_) => ("[::]:0", "[2001:db8::1]:9"),
    };
    let found = UdpSocket::bind(any)
        .and_then(|socket| socket.connect(documentation_net).and_then(|()| socket.local_addr()));
    found.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |address| address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_checked() {
        assert_eq!(port_range("30000-32767").expect("a range"), 30000..=32767);
        assert!(port_range("5-1").is_err());
        assert_eq!(first_address("10.96.0.0/16".parse().expect("a network")).to_string(), "10.96.0.1");
    }
}
