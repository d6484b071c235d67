//! Serves kube-proxy's `healthzBindAddress` and `metricsBindAddress`.
//!
//! `/livez` fails while the service rules are not applied. `/healthz` also fails while the node is being removed, so that
//! load balancers drain it (KEP-3836).

use std::net::SocketAddr;

use balsa_base::task::SpawnBoxed;
use balsa_client::{Client, Reflector, Scope};
use balsa_network::proxy::{Balanced, ProxyMode};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::warn;

use super::healthz::{self, Page};
use crate::error::Error;
use crate::limits;

const REMOVAL_TAINT: &str = "ToBeDeletedByClusterAutoscaler";

#[derive(Debug, Clone, Copy, Default)]
pub struct Ports {
    pub health: Option<SocketAddr>,
    pub metrics: Option<SocketAddr>,
    /// `bindAddressHardFail`: a port that cannot be opened stops the start.
    pub are_required: bool,
}

impl Ports {
    pub async fn start(
        self,
        proxy: watch::Receiver<Balanced>,
        mode: ProxyMode,
        client: &Client,
        node_name: &str,
        tasks: &TaskTracker,
        shutdown: &CancellationToken,
    ) -> Result<(), Error> {
        if let Some(address) = self.metrics {
            let listener = self.open("metricsBindAddress", address).await?;
            tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(serve(
                listener,
                address,
                move |path| metrics(path, mode),
            )));
        }
        if let Some(address) = self.health {
            let listener = self.open("healthzBindAddress", address).await?;
            let scope = Scope { field_selector: format!("metadata.name={node_name}"), ..Scope::default() };
            let mut reflector = Reflector::digesting(client.clone(), scope, is_eligible);
            let node = reflector.store();
            tasks.spawn(reflector.run(shutdown.clone()));
            let page = move |path: &str| {
                let (is_live, is_eligible) =
                    (proxy.borrow().are_rules_applied, node.list().iter().any(|it| **it));
                let passes = match path {
                    "/healthz" => is_live && is_eligible,
                    "/livez" => is_live,
                    _ => return None,
                };
                let updated =
                    Timestamp::from_second(balsa_network::metrics::proxy_synced_at()).unwrap_or_default();
                let body = json!({
                    "lastUpdated": updated.to_string(), "currentTime": Timestamp::now().to_string(),
                    "healthy": is_live, "nodeEligible": is_eligible,
                });
                Some((if passes { 200 } else { 503 }, body.to_string()))
            };
            tasks.spawn_boxed(shutdown.clone().run_until_cancelled_owned(serve(listener, address, page)));
        }
        Ok(())
    }

    async fn open(self, field: &str, address: SocketAddr) -> Result<Option<TcpListener>, Error> {
        TcpListener::bind(address).await.map(Some).or_else(|error| {
            let message =
                format!("the proxy's {field} {address} cannot be used ({error}): free it, or choose another");
            if self.are_required {
                return Err(Error::Flag(message));
            }
            warn!("{message}");
            Ok(None)
        })
    }
}

async fn serve(
    mut listener: Option<TcpListener>,
    address: SocketAddr,
    page: impl Fn(&str) -> Page + Clone + Send + Sync + 'static,
) {
    loop {
        if let Some(listener) = listener {
            return healthz::run(listener, page).await;
        }
        tokio::time::sleep(limits::PROXY_PORT_RETRY).await;
        listener = TcpListener::bind(address).await.ok();
    }
}

fn is_eligible(node: Node) -> bool {
    let taints = node.spec.and_then(|spec| spec.taints).unwrap_or_default();
    node.metadata.deletion_timestamp.is_none() && taints.iter().all(|taint| taint.key != REMOVAL_TAINT)
}

fn metrics(path: &str, mode: ProxyMode) -> Page {
    if path == "/proxyMode" {
        let name = match mode {
            ProxyMode::Auto | ProxyMode::Nftables => "nftables",
            ProxyMode::Iptables => "iptables",
            ProxyMode::Ipvs => "ipvs",
            ProxyMode::None => "none",
        };
        return Some((200, name.to_owned()));
    }
    if path != "/metrics" {
        return healthz::alive(path);
    }
    let (mut registry, mut text) = (prometheus_client::registry::Registry::default(), String::new());
    balsa_network::metrics::register(&mut registry);
    prometheus_client::encoding::text::encode(&mut text, &registry).expect("writing to a string cannot fail");
    Some((200, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_taken_port_stops_the_start_only_with_hard_fail() {
        let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for are_required in [false, true] {
            let opened =
                Ports { are_required, ..Ports::default() }.open("field", taken.local_addr().unwrap()).await;
            assert_eq!(opened.is_err(), are_required);
        }
    }
}
