//! Finds the CA that a token's hash names, in the server's certificate chain or in its public `cluster-info`.
//!
//! The chain needs no anonymous access. Earlier releases leave the CA out of it.
//!
//! This connection is not verified, so it carries no token. Later calls trust only the certificate that fits the hash.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_apiserver::pki::CertInfo;
use balsa_base::{http_client, unverified};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{DATE, HOST};
use http_body_util::{BodyExt, Empty, Limited};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::cluster::machines::leaves::APISERVER_NAME;
use crate::cluster::machines::protocol::{CLUSTER_INFO, PUBLIC_NAMESPACE};

const TIMEOUT: Duration = Duration::from_secs(30);
/// A ConfigMap holds at most 1 MiB.
const ANSWER_BYTES: usize = 2 * 1024 * 1024;

pub struct Discovered {
    pub ca_pem: String,
    /// The server's clock, to the second.
    pub now: Timestamp,
    /// This machine's address on the route to the server.
    pub own_address: IpAddr,
}

struct Fetched {
    own_address: IpAddr,
    /// It begins with the server's own certificate.
    chain: Vec<CertInfo>,
    response: http::Response<Bytes>,
}

/// `server` is `HOST:PORT`.
pub async fn discover(server: &str, ca_hash: &str) -> Result<Discovered> {
    let fetched =
        tokio::time::timeout(TIMEOUT, fetch(server)).await.unwrap_or_else(|_| Err(anyhow!("timed out")));
    let Fetched { own_address, chain, response } = fetched.map_err(|error| {
        anyhow!("no apiserver answers at {server} ({error:#}): check the address and the firewall, and that balsa up runs there")
    })?;
    let mut cas: Vec<_> = chain.into_iter().skip(1).collect();
    ensure!(
        response.status().is_success() || !cas.is_empty(),
        "{server} shows neither its CA nor its cluster-info ({}): it must be a healthy control plane of balsa up; if it refuses anonymous requests, upgrade it",
        response.status()
    );
    cas.extend(CertInfo::read_all(&ca_bundle(response.body()).unwrap_or_default()));
    let ca = cas.into_iter().find(|ca| ca.key_hash == ca_hash).with_context(|| {
        format!("the token is for another cluster than the one at {server}: check the address, or make a token there with balsa token create")
    })?;
    let date = response.headers().get(DATE).and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
    Ok(Discovered { ca_pem: ca.pem, now: date.unwrap_or_else(Timestamp::now), own_address })
}

async fn fetch(server: &str) -> Result<Fetched> {
    let socket = TcpStream::connect(server).await?;
    let own_address = socket.local_addr()?.ip();
    let tls = unverified::client_config(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let stream = TlsConnector::from(Arc::new(tls)).connect(APISERVER_NAME.try_into()?, socket).await?;
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let chain = chain.iter().filter_map(|der| read_der(der)).collect();
    let mut sender = http_client::handshake(stream).await?;
    let path = format!("/api/v1/namespaces/{PUBLIC_NAMESPACE}/configmaps/{CLUSTER_INFO}");
    let request = http::Request::get(path).header(HOST, server).body(Empty::<Bytes>::new())?;
    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, ANSWER_BYTES).collect().await.map_err(anyhow::Error::from_boxed)?;
    Ok(Fetched { own_address, chain, response: http::Response::from_parts(head, body.to_bytes()) })
}

fn read_der(der: &[u8]) -> Option<CertInfo> {
    let text = STANDARD.encode(der);
    CertInfo::read(&format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n"))
}

fn ca_bundle(config_map: &[u8]) -> Option<String> {
    let map: Value = serde_json::from_slice(config_map).ok()?;
    let kubeconfig: Value = balsa_base::yaml::from_str(map["data"]["kubeconfig"].as_str()?).ok()?;
    let encoded = kubeconfig["clusters"][0]["cluster"]["certificate-authority-data"].as_str()?;
    String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
}
