//! Relays TCP connections from the node ports of localhost to the endpoints, as kube-proxy does in nftables mode (KEP-6032).
//!
//! Rules could do that only with `route_localnet`, with which neighbours can reach this host's loopback (CVE-2020-8558).
//! A port listens only while its Service has an endpoint, so other clients are refused. Connections end with the agent.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff::Backoff;
use balsa_base::listener::retry_accept;
use ipnet::IpNet;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use super::model::{Family, Model, Protocol, Route};

/// Connections of all ports together. Each takes two files and 16 KiB; further clients wait.
const CONNECTIONS: usize = 1024;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Probes end the connections to a pod that has vanished.
const KEEPALIVE_TIME: Duration = Duration::from_secs(60);
const BIND_RETRY: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(30) };

pub(super) struct Localhost {
    /// The loopback addresses that serve node ports.
    addresses: Vec<IpAddr>,
    /// A listener ends when its sender is dropped.
    listeners: BTreeMap<Arc<str>, BTreeMap<SocketAddr, watch::Sender<Arc<Route>>>>,
    connections: Arc<Semaphore>,
}

impl Localhost {
    pub fn new(node_port_ranges: &[IpNet]) -> Self {
        let mut addresses: Vec<IpAddr> = vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
        addresses.retain(|address| node_port_ranges.iter().any(|range| range.contains(address)));
        Self { addresses, listeners: BTreeMap::new(), connections: Arc::new(Semaphore::new(CONNECTIONS)) }
    }

    /// Replaces the ports of one Service.
    pub fn set(&mut self, service: &Arc<str>, model: &Model) {
        let mut old = self.listeners.remove(service).unwrap_or_default();
        let routes = model.routes.values().filter(|route| {
            route.front.is_node_port() && route.front.protocol == Protocol::Tcp && !route.endpoints.is_empty()
        });
        for route in routes {
            let family = Family::of(route.front.address);
            let Some(ip) = self.addresses.iter().find(|address| family.has(**address)) else { continue };
            let address = SocketAddr::new(*ip, route.front.port);
            let sender = old.remove(&address).unwrap_or_else(|| {
                let (sender, receiver) = watch::channel(route.clone());
                balsa_base::task::spawn(listen(address, receiver, self.connections.clone()));
                sender
            });
            sender.send_replace(route.clone());
            self.listeners.entry(service.clone()).or_default().insert(address, sender);
        }
    }
}

async fn listen(address: SocketAddr, route: watch::Receiver<Arc<Route>>, connections: Arc<Semaphore>) {
    let mut changes = route.clone();
    let serving = async {
        let listener = bind(address).await;
        let mut last = None;
        loop {
            let (client, _) = retry_accept(|| listener.accept()).await;
            let Ok(permit) = connections.clone().acquire_owned().await else { return };
            last = choose(&route.borrow(), last);
            let Some(endpoint) = last else { continue };
            balsa_base::task::spawn(async move {
                if let Err(error) = relay(client, endpoint).await {
                    debug!(%error, %address, %endpoint, "a connection to a node port of localhost failed");
                }
                drop(permit);
            });
        }
    };
    tokio::select! {
        () = serving => {}
        () = async { while changes.changed().await.is_ok() {} } => {}
    }
}

/// A program of the host keeps its port. The first attempts may also meet the listener of the port's former Service.
async fn bind(address: SocketAddr) -> TcpListener {
    let mut pause = BIND_RETRY.first;
    loop {
        let error = match TcpListener::bind(address).await {
            Ok(listener) => return listener,
            Err(error) => error,
        };
        sleep(pause).await;
        let next = BIND_RETRY.after(pause);
        if pause < next && next == BIND_RETRY.longest {
            warn!(%error, %address, "this node port is not served on localhost: see ss -ltnp");
        }
        pause = next;
    }
}

/// The endpoints take turns. Under session affinity all local clients count as one, which keeps its endpoint.
fn choose(route: &Route, last: Option<SocketAddr>) -> Option<SocketAddr> {
    let position = route.endpoints.iter().position(|endpoint| Some(*endpoint) == last);
    let next = position.map(|at| at + usize::from(route.affinity_seconds.is_none()));
    next.and_then(|at| route.endpoints.get(at)).or(route.endpoints.first()).copied()
}

async fn relay(mut client: TcpStream, endpoint: SocketAddr) -> std::io::Result<()> {
    let mut server = timeout(CONNECT_TIMEOUT, TcpStream::connect(endpoint)).await??;
    for stream in [&client, &server] {
        stream.set_nodelay(true)?;
        SockRef::from(stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_TIME))?;
    }
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::proxy::proxy_test::web;

    #[test]
    fn endpoints_take_turns_unless_the_client_has_affinity() {
        for (affinity, expected) in [("None", ["5", "6", "5"]), ("ClientIP", ["5", "5", "5"])] {
            let route = &web(json!({ "sessionAffinity": affinity }), &["10.244.0.5", "10.244.0.6"])[0];
            let mut last = "10.244.0.9:8080".parse().ok();
            for pod in expected {
                last = choose(route, last);
                assert_eq!(last.unwrap().to_string(), format!("10.244.0.{pod}:8080"));
            }
        }
    }

    #[tokio::test]
    async fn only_ranges_with_loopback_open_it() {
        let ports = json!({ "ports": [{ "port": 80, "nodePort": 30080 }] });
        let routes = web(ports, &["10.244.0.5"]).into_iter().map(|route| (route.front, route)).collect();
        let mut localhost = Localhost::new(&["192.0.2.0/24".parse().unwrap(), "::/0".parse().unwrap()]);
        localhost.set(&"default/web".into(), &Model { routes });
        assert!(localhost.listeners.is_empty());
    }
}
