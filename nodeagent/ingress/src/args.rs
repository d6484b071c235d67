//! Defines the flags of `balsa ingress`.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_base::flags::kubernetes::LogFlags;
use balsa_client::ObjectKey;
use clap::value_parser;
use http::uri::Authority;

use crate::limits::LONGEST_TIMEOUT;

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Kubeconfig for the API server. Its user needs the balsa:ingress roles
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: PathBuf,

    /// Name of this instance, which must be unique in the cluster
    #[arg(long)]
    pub(crate) name: String,

    /// Addresses at which clients reach this instance. They are written to the status of Ingresses and Gateways
    #[arg(long, value_name = "IPS", value_delimiter = ',', required = true)]
    pub(crate) publish_address: Vec<IpAddr>,

    /// IP address to listen on [default: all IPv4 and IPv6 addresses]
    #[arg(long, value_name = "IP")]
    pub(crate) bind_address: Option<IpAddr>,

    /// Port that serves Ingresses over HTTP
    #[arg(long, value_name = "PORT", default_value_t = 80, value_parser = value_parser!(u16).range(1..))]
    pub(crate) http_port: u16,

    /// Port that serves Ingresses over HTTPS
    #[arg(long, value_name = "PORT", default_value_t = 443, value_parser = value_parser!(u16).range(1..))]
    pub(crate) https_port: u16,

    /// Ports that are never opened, in addition to the standard ports of cluster components: PORT or FIRST-LAST
    #[arg(long, value_name = "PORTS", value_delimiter = ',', value_parser = port_range)]
    pub(crate) reserved_ports: Vec<RangeInclusive<u16>>,

    /// Maximum number of client connections, and of requests in flight. One client address can use at most half
    #[arg(long, value_name = "COUNT", default_value_t = 4096, value_parser = value_parser!(u32).range(1..=1_000_000))]
    pub(crate) max_connections: u32,

    /// How long to wait for a backend's response to begin. The timeouts of an Ingress or an HTTPRoute override this
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = timeout)]
    pub(crate) response_timeout: Duration,

    /// Close a connection or WebSocket after this long without traffic
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = timeout)]
    pub(crate) idle_timeout: Duration,

    /// TLS Secret for the hosts of Ingresses that have no certificate [default: a self-signed certificate]
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = secret)]
    pub(crate) default_ssl_certificate: Option<ObjectKey>,

    /// Hosts outside the cluster that the auth-url of any Ingress may call: HOST or HOST:PORT
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', value_parser = host)]
    pub(crate) auth_url_hosts: Vec<Authority>,

    /// DNS domain of the cluster, by which an auth-url is recognized as the name of a Service
    #[arg(long, value_name = "DOMAIN", default_value = "cluster.local")]
    pub(crate) cluster_domain: String,

    #[command(flatten)]
    pub log: LogFlags,
}

fn port_range(text: &str) -> Result<RangeInclusive<u16>, &'static str> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) if first <= last => Ok(first..=last),
        _ => Err("give a port or a range, such as 9100 or 8000-8999"),
    }
}

fn secret(text: &str) -> Result<ObjectKey, &'static str> {
    let parts = text.split_once('/').filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty());
    parts.map(|(namespace, name)| ObjectKey::new(namespace, name)).ok_or("give NAMESPACE/NAME")
}

fn host(text: &str) -> Result<Authority, &'static str> {
    let is_plain = |it: &Authority| !text.contains(['@', '*']) && (it.port().is_some() || it.host() == text);
    text.parse()
        .ok()
        .filter(is_plain)
        .ok_or("give a host, such as login.example.com or login.example.com:9443")
}

fn timeout(text: &str) -> Result<Duration, String> {
    let parsed =
        Some(duration::parse(text)?).filter(|parsed| !parsed.is_zero() && *parsed <= LONGEST_TIMEOUT);
    parsed.ok_or_else(|| format!("give more than 0s and at most {}", duration::print(LONGEST_TIMEOUT)))
}
