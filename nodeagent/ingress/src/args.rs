//! The flags of `balsa ingress`.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_base::flags::kubernetes::LogFlags;
use clap::value_parser;

use crate::limits::LONGEST_TIMEOUT;

#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// The API server, and an identity with the roles balsa:ingress.
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: PathBuf,

    /// The name of this instance. Each instance in a cluster needs its own.
    #[arg(long)]
    pub(crate) name: String,

    /// The addresses at which clients reach this instance, for the status of Ingresses and Gateways.
    #[arg(long, value_name = "IPS", value_delimiter = ',', required = true)]
    pub(crate) publish_address: Vec<IpAddr>,

    /// The address to listen on [default: all, of IPv4 and IPv6]
    #[arg(long, value_name = "IP")]
    pub(crate) bind_address: Option<IpAddr>,

    /// The port of Ingresses.
    #[arg(long, value_name = "PORT", default_value_t = 80, value_parser = value_parser!(u16).range(1..))]
    pub(crate) http_port: u16,

    /// The port of Ingresses with TLS.
    #[arg(long, value_name = "PORT", default_value_t = 443, value_parser = value_parser!(u16).range(1..))]
    pub(crate) https_port: u16,

    /// Ports that are never opened, beside the usual ones of a cluster: PORT or FIRST-LAST.
    #[arg(long, value_name = "PORTS", value_delimiter = ',', value_parser = port_range)]
    pub(crate) reserved_ports: Vec<RangeInclusive<u16>>,

    /// The most connections of clients, and the most requests in flight. One client address gets at most half.
    #[arg(long, value_name = "COUNT", default_value_t = 4096, value_parser = value_parser!(u32).range(1..=1_000_000))]
    pub(crate) max_connections: u32,

    /// How long a backend may take to begin its response, unless its HTTPRoute has timeouts.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = timeout)]
    pub(crate) response_timeout: Duration,

    /// A connection or websocket that carries no byte for this long is closed.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = timeout)]
    pub(crate) idle_timeout: Duration,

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

fn timeout(text: &str) -> Result<Duration, String> {
    let parsed =
        Some(duration::parse(text)?).filter(|parsed| !parsed.is_zero() && *parsed <= LONGEST_TIMEOUT);
    parsed.ok_or_else(|| format!("give more than 0s and at most {}", duration::print(LONGEST_TIMEOUT)))
}
