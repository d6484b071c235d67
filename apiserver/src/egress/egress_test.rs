//! Both protocols against proxies that echo, and mistakes in the file.

use std::convert::Infallible;

use futures::TryStreamExt;
use http::{Method, Request, Response};
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;
use tonic::Streaming;
use tonic::body::Body;

use super::konnectivity::{Dialed, Packet};
use super::{Network, Routes, file};

const REACHABLE: &str = "[fd00::1]:80";

fn parse(selections: &str) -> Result<Routes, String> {
    let head = "apiVersion: apiserver.k8s.io/v1beta1\nkind: EgressSelectorConfiguration";
    file::parse(&format!("{head}\negressSelections: [{selections}]"))
}

fn reply(packet: Packet) -> Packet {
    if let Some(dial) = packet.dial {
        let error = if dial.address == REACHABLE { "" } else { "Service Unavailable" }.to_owned();
        return Packet { kind: 1, dialed: Some(Dialed { error, id: 7 }), ..Packet::default() };
    }
    assert_eq!(packet.data.as_ref().or(packet.close.as_ref()).unwrap().id, 7);
    if packet.close.is_some() { Packet { kind: 3, ..Packet::default() } } else { packet }
}

async fn echo(request: Request<Incoming>) -> Result<Response<Body>, Infallible> {
    if request.method() != Method::CONNECT {
        let replies = tower::service_fn(async |call: tonic::Request<Streaming<Packet>>| {
            Ok(tonic::Response::new(call.into_inner().map_ok(reply)))
        });
        return Ok(tonic::server::Grpc::new(tonic_prost::ProstCodec::default())
            .streaming(replies, request)
            .await);
    }
    let status = if request.uri() == REACHABLE { 200 } else { 503 };
    tokio::spawn(async {
        let (mut reader, mut writer) =
            tokio::io::split(TokioIo::new(hyper::upgrade::on(request).await.ok()?));
        tokio::io::copy(&mut reader, &mut writer).await.ok()
    });
    Ok(Response::builder().status(status).body(Body::empty()).unwrap())
}

#[tokio::test]
async fn a_tunnel_carries_bytes_until_it_is_closed_and_reports_refusals() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("proxy");
    let listener = UnixListener::bind(&path).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let server = hyper_util::server::conn::auto::Builder::new(TokioExecutor::new());
            let service = hyper::service::service_fn(echo);
            tokio::spawn(server.serve_connection_with_upgrades(TokioIo::new(stream), service).into_owned());
        }
    });
    for protocol in ["GRPC", "HTTPConnect"] {
        let connection =
            serde_json::json!({"proxyProtocol": protocol, "transport": {"uds": {"udsName": path}}});
        let routes = parse(&format!("{{name: Cluster, connection: {connection}}}")).unwrap();
        let proxy = routes[&Network::Cluster].as_ref().unwrap();
        assert!(proxy.dial("other", 80).await.err().unwrap().to_string().contains("Service Unavailable"));
        let (mut reader, mut writer) = tokio::io::split(proxy.dial("fd00::1", 80).await.unwrap());
        let (sent, mut received) = (Vec::from_iter((0..100_000u32).flat_map(u32::to_be_bytes)), Vec::new());
        let send = async { writer.write_all(&sent).await.and(writer.shutdown().await) };
        tokio::try_join!(send, reader.read_to_end(&mut received)).unwrap();
        assert!(sent == received, "{protocol}");
    }
}

#[test]
fn mistakes_are_named() {
    for (name, connection, why) in [
        ("nodes", "Direct", "the names are"),
        ("master", "Direct", "each name once"),
        ("cluster", "GRPC", "GRPC with uds"),
        ("cluster", "Direct, transprot: {}", "transprot"),
        ("cluster", "HTTPConnect, transport: {tcp: {url: 'https://a'}}", "with tlsConfig"),
        ("etcd", "GRPC, transport: {uds: {udsName: a}}", "use Direct"),
    ] {
        let entry =
            |name, connection| format!("{{name: {name}, connection: {{proxyProtocol: {connection}}}}},");
        let error = parse(&(entry("controlplane", "Direct") + &entry(name, connection))).err().unwrap();
        assert!(error.contains(why), "{error}");
    }
}
