//! Serves a simulated node's `/metrics/resource`, to those whom a real node would let read it.

use std::convert::Infallible;
use std::sync::Arc;

use anyhow::Result;
use balsa_base::client_cert::Authority;
use balsa_base::listener::{Connections, Limits};
use balsa_base::metrics::page::Page;
use balsa_base::{certified_key, server_cert};
use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use jiff::Timestamp;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::TlsAcceptor;

use super::pod::SimulatedPod;
use crate::api_link::ApiLink;
use crate::limits;
use crate::pod::facts;
use crate::serve::auth::{Guard, User};

/// They stand in for the requests of a container that has none, and are the node's own use.
const IDLE_CORES: f64 = 0.01;
const IDLE_BYTES: f64 = 32.0 * 1024.0 * 1024.0;

/// Asks the node's task for its metrics.
pub type Ask = oneshot::Sender<String>;

/// All nodes share it.
pub struct Server {
    acceptor: TlsAcceptor,
    connections: Connections,
}

struct Peer {
    link: Arc<dyn ApiLink>,
    node_name: String,
    asks: mpsc::Sender<Ask>,
}

/// The node's CPU seconds at the last reading. Unlike the sum of its pods, they never fall.
#[derive(Default)]
pub struct Meter(Option<(Timestamp, f64)>);

impl Server {
    pub fn new(pem: &[u8], ca_pem: &[u8]) -> Result<Self> {
        anyhow::ensure!(
            !ca_pem.is_empty(),
            "the kubeconfig needs the cluster's CA, with which the nodes verify their clients"
        );
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let clients = Authority {
            roots: Arc::new(server_cert::roots(ca_pem)?),
            provider: provider.clone(),
            is_mandatory: false,
        }
        .verifier(Vec::new())?;
        let builder =
            rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
        let config = builder
            .with_client_cert_verifier(Arc::new(clients))
            .with_cert_resolver(certified_key::client_identity(pem, pem)?);
        Ok(Self { acceptor: Arc::new(config).into(), connections: Connections::new(Limits::MANY_CLIENTS) })
    }

    pub async fn serve(
        &self,
        listener: TcpListener,
        link: &Arc<dyn ApiLink>,
        node_name: &str,
        asks: mpsc::Sender<Ask>,
    ) {
        loop {
            let (stream, acceptor) = (self.connections.accept(&listener).await.stream, self.acceptor.clone());
            let peer = Peer { link: link.clone(), node_name: node_name.to_owned(), asks: asks.clone() };
            balsa_base::task::spawn(tokio::time::timeout(limits::SERVER_HANDSHAKE, async move {
                let stream = acceptor.accept(stream).await.ok()?;
                let user = stream
                    .get_ref()
                    .1
                    .peer_certificates()
                    .and_then(|chain| User::from_certificate(chain.first()?));
                let service = hyper::service::service_fn(|request| peer.answer(user.clone(), request));
                hyper::server::conn::http1::Builder::new()
                    .keep_alive(false)
                    .serve_connection(TokioIo::new(stream), service)
                    .await
                    .ok()
            }));
        }
    }
}

impl Peer {
    async fn answer(
        &self,
        user: Option<User>,
        request: Request<Incoming>,
    ) -> Result<Response<String>, Infallible> {
        let (status, body) = self
            .page(user, request.into_parts().0)
            .await
            .map_or_else(|refusal| refusal, |page| (StatusCode::OK, page));
        Ok(Response::builder()
            .status(status)
            .header("content-type", "text/plain")
            .body(body)
            .expect("the header is valid"))
    }

    async fn page(
        &self,
        user: Option<User>,
        request: http::request::Parts,
    ) -> Result<String, (StatusCode, String)> {
        let (guard, path) =
            (Guard { link: Some(&*self.link), node_name: &self.node_name }, request.uri.path());
        let user = match user {
            Some(user) => user,
            None => guard
                .by_token(&request.headers)
                .await
                .ok_or((StatusCode::UNAUTHORIZED, "Unauthorized".to_owned()))?,
        };
        guard
            .authorize(&user, &request.method, path)
            .await
            .map_err(|reason| (StatusCode::FORBIDDEN, reason))?;
        if path != "/metrics/resource" {
            // The API server would hide the text of an error from a reader of logs.
            let text = format!("{} is a simulated node, and runs no processes", self.node_name);
            // kubectl shows only a Status when an exec is refused.
            let status = serde_json::json!({ "apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 400, "message": text });
            return if path.starts_with("/containerLogs/") {
                Ok(text + "\n")
            } else {
                Err((StatusCode::BAD_REQUEST, status.to_string()))
            };
        }
        let (ask, page) = oneshot::channel();
        self.asks.send(ask).await.ok();
        page.await.map_err(|_| (StatusCode::SERVICE_UNAVAILABLE, "the node has stopped".to_owned()))
    }
}

impl Meter {
    pub fn page<'a>(&mut self, pods: impl Iterator<Item = &'a SimulatedPod>) -> String {
        let now = Timestamp::now();
        let mut page = Page::default();
        let mut all_cores = IDLE_CORES;
        let mut all_bytes = IDLE_BYTES;
        for (known, container) in
            pods.flat_map(|known| known.observed.alive().map(move |container| (known, container)))
        {
            let (spec, (share, seconds)) =
                (facts::find_container(&known.pod, &container.name), known.usage(now));
            let request = |name| Some(facts::request(spec.as_ref()?.resources.as_ref(), name)?.as_f64());
            let (cores, bytes) = (
                request("cpu").unwrap_or(IDLE_CORES),
                (share * request("memory").unwrap_or(IDLE_BYTES)).round(),
            );
            let labels = [
                ("container", container.name.as_str()),
                ("namespace", facts::namespace(&known.pod)),
                ("pod", facts::name(&known.pod)),
            ];
            page.sample_at("container_cpu_usage_seconds_total", &labels, cores * seconds, now);
            page.sample_at("container_memory_working_set_bytes", &labels, bytes, now);
            (all_cores, all_bytes) = (all_cores + share * cores, all_bytes + bytes);
        }
        let seconds = self.0.map_or(1.0, |(then, seconds)| {
            seconds + all_cores * now.duration_since(then).as_secs_f64().max(0.0)
        });
        self.0 = Some((now, seconds));
        page.sample_at("node_cpu_usage_seconds_total", &[], seconds, now);
        page.sample_at("node_memory_working_set_bytes", &[], all_bytes, now);
        page.into_text()
    }
}
