//! Serves each Service's `healthCheckNodePort` in plain HTTP: 200 while this node has a ready pod, else 503, as kube-proxy does.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use balsa_base::http_server::answer_once;
use balsa_base::listener::{Connections, Limits};
use balsa_client::ObjectKey;
use http::Response;
use serde_json::json;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::Balanced;

const RETRY: Duration = Duration::from_secs(5);
/// A connection carries one request, and ends after this time at the latest.
const CONNECTION_LIFETIME: Duration = Duration::from_secs(5);
const BACKLOG: u32 = 128;

/// Opens and closes the ports until the proxy ends.
pub async fn serve_health_ports(mut balanced: watch::Receiver<Balanced>) {
    let mut servers = BTreeMap::new();
    while balanced.changed().await.is_ok() {
        let wanted = ports(&balanced.borrow());
        servers.retain(|server, _| wanted.contains(server));
        for server in wanted {
            servers.entry(server).or_insert_with_key(|(port, service)| {
                let stop = CancellationToken::new();
                balsa_base::task::spawn(stop.clone().run_until_cancelled_owned(serve(
                    *port,
                    service.clone(),
                    balanced.clone(),
                )));
                stop.drop_guard()
            });
        }
    }
}

fn ports(balanced: &Balanced) -> BTreeSet<(u16, ObjectKey)> {
    balanced.services.iter().filter_map(|(key, share)| Some((share.health_port?, key.clone()))).collect()
}

async fn serve(port: u16, service: ObjectKey, balanced: watch::Receiver<Balanced>) {
    loop {
        let Err(error) = listen(port, &service, &balanced).await;
        warn!(%error, port, %service, "cannot serve the healthCheckNodePort; trying again");
        sleep(RETRY).await;
    }
}

async fn listen(
    port: u16,
    service: &ObjectKey,
    balanced: &watch::Receiver<Balanced>,
) -> std::io::Result<std::convert::Infallible> {
    let listener = bind(port).await?;
    let connections = Connections::new(Limits { first_request: CONNECTION_LIFETIME, ..Limits::FEW_CLIENTS });
    let mut tasks = JoinSet::new();
    loop {
        let stream = connections.accept(&listener).await.stream;
        while tasks.try_join_next().is_some() {}
        let Ok(address) = stream.get_ref().local_addr() else { continue };
        if balanced.borrow().node_port_ranges.iter().any(|range| range.contains(&address.ip().to_canonical()))
        {
            let service = service.clone();
            let balanced = balanced.clone();
            tasks.spawn(answer_once(stream, Box::new(move |_| response(&service, &balanced.borrow()))));
        }
    }
}

/// Listens on both families, or on IPv4 if the kernel has no IPv6.
async fn bind(port: u16) -> std::io::Result<TcpListener> {
    let Ok(socket) = TcpSocket::new_v6() else {
        return TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await;
    };
    socket2::SockRef::from(&socket).set_only_v6(false)?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
    socket.listen(BACKLOG)
}

fn response(service: &ObjectKey, balanced: &Balanced) -> http::Result<Response<String>> {
    let count = balanced.services.get(service).map_or(0, |share| share.local_endpoints);
    let body = json!({
        "service": { "namespace": service.namespace, "name": service.name },
        "localEndpoints": count,
        "serviceProxyHealthy": balanced.are_rules_applied,
    });
    Response::builder()
        .status(if count > 0 && balanced.are_rules_applied { 200 } else { 503 })
        .header("Content-Type", "application/json")
        .header("X-Content-Type-Options", "nosniff")
        .header("X-Load-Balancing-Endpoint-Weight", count)
        .body(body.to_string())
}
