//! Tries the ports that the parts will listen on. They are taken from the parts' own command lines.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};

use balsa_controller_runtime::flags::{CONTROLLERS_PORT, SCHEDULER_PORT};
use balsa_controllers::args::cloud;

use super::{Check, Findings, Part, Settings, flags};
use crate::cluster::settings::KUBELET_PORT;

const STORE_METRICS: &str = "the store's metrics";

/// An address, its purpose, and the flag that changes it.
type Listener = (SocketAddr, &'static str, &'static str);

/// Remembers the ports of the parts that were checked before, so that two parts with one port are found too.
#[derive(Default)]
pub struct Ports {
    /// The ports that a restart would free.
    held: BTreeSet<u16>,
    wanted: Vec<SocketAddr>,
}

impl Ports {
    pub fn with_held(held: BTreeSet<u16>) -> Self {
        Self { held, wanted: Vec::new() }
    }

    pub fn check(&mut self, settings: &Settings, part: Part, findings: &mut Findings) {
        let wanted = listeners(part, &flags::words(settings, part));
        for (address, purpose, flag) in wanted.into_iter().filter(|(address, ..)| address.port() != 0) {
            if let Err(error) = self.reserve(address) {
                let (port, ip) = (address.port(), address.ip());
                let remedy = format!("choose another with {flag}, or see who has it with ss -ltnp");
                findings.error(
                    Check::Ports,
                    format!("port {port} for {purpose} cannot be used on {ip} ({error}): {remedy}"),
                );
            }
        }
    }

    fn reserve(&mut self, address: SocketAddr) -> std::io::Result<()> {
        let overlaps = |other: &SocketAddr| {
            let is_any = other.ip().is_unspecified() || address.ip().is_unspecified();
            other.port() == address.port() && (is_any || other.ip() == address.ip())
        };
        if self.wanted.iter().any(overlaps) {
            return Err(std::io::Error::other("another component of this machine is set to use it"));
        }
        self.wanted.push(address);
        match TcpListener::bind(address) {
            Err(error) if error.kind() == ErrorKind::AddrInUse && self.held.contains(&address.port()) => {
                Ok(())
            }
            bound => bound.map(drop),
        }
    }
}

/// The ports and port ranges of this machine's parts and of the cluster's endpoint, which no Gateway may take.
pub fn own_ports(settings: &Settings) -> Vec<String> {
    let endpoint =
        settings.state.cluster.control_plane_endpoint.as_deref().and_then(|it| it.rsplit_once(':'));
    // A balancer on 443 is seldom on this machine, and Ingresses need that port.
    let mut ports = Vec::from_iter(endpoint.map(|(_, port)| port.to_owned()).filter(|port| port != "443"));
    for part in Part::ALL.into_iter().filter(|part| *part != Part::Ingress && settings.has(*part)) {
        let words = flags::words(settings, part);
        ports.extend(listeners(part, &words).iter().map(|(address, ..)| address.port().to_string()));
        ports.extend(
            words
                .iter()
                .filter_map(|word| word.strip_prefix("--service-node-port-range="))
                .map(str::to_owned),
        );
    }
    ports.retain(|port| port != "0");
    ports
}

/// The ports that the cluster's other machines connect to.
pub fn between_machines(settings: &Settings) -> Vec<u16> {
    let parts =
        [Part::Apiserver, Part::Store, Part::NodeAgent].into_iter().filter(|part| settings.has(*part));
    let all = parts.flat_map(|part| listeners(part, &flags::words(settings, part)));
    all.filter(|(address, purpose, _)| !address.ip().is_loopback() && *purpose != STORE_METRICS)
        .map(|(address, ..)| address.port())
        .collect()
}

fn listeners(part: Part, words: &[String]) -> Vec<Listener> {
    let value = |name: &str| words.iter().rev().find_map(|word| word.strip_prefix(&format!("--{name}=")));
    let port = |name, default: u16| value(name).and_then(|port| port.parse().ok()).unwrap_or(default);
    let ip = |name| value(name).and_then(|ip| ip.parse().ok()).unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    let secure = |default| SocketAddr::new(ip("bind-address"), port("secure-port", default));
    let urls = |name, purpose, flag| {
        let urls = value(name).unwrap_or_default().split(',');
        urls.filter_map(move |url| Some((url.split_once("://")?.1.parse().ok()?, purpose, flag)))
    };
    match part {
        Part::Store => urls("listen-client-urls", "the store", "--store-client-port")
            .chain(urls("listen-peer-urls", "the store's peers", "--store-peer-port"))
            .chain(urls("listen-metrics-urls", STORE_METRICS, "--store-arg listen-metrics-urls=URL"))
            .collect(),
        Part::Apiserver => vec![(secure(0), "the API server", "--secure-port")],
        Part::Controllers => {
            vec![(secure(CONTROLLERS_PORT), "the controllers", "--controllers-arg secure-port=PORT")]
        }
        Part::Scheduler => {
            vec![(secure(SCHEDULER_PORT), "the scheduler", "--scheduler-arg secure-port=PORT")]
        }
        Part::Cloud => {
            vec![(secure(cloud::PORT), "the cloud controllers", "--cloud-controllers-arg secure-port=PORT")]
        }
        Part::NodeAgent => vec![
            (
                (ip("address"), port("port", KUBELET_PORT)).into(),
                "the node agent",
                "--nodeagent-arg port=PORT",
            ),
            ((Ipv4Addr::LOCALHOST, port("healthz-port", 0)).into(), "the node's health", "healthzPort"),
        ],
        Part::Keeper | Part::Ingress => Vec::new(),
    }
}
