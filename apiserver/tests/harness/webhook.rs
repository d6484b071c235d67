//! A server on loopback that the API server asks, with the certificate that the API server has itself.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::sync::Arc;

use balsa_apiserver::authn::request_client_certificate;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::Cluster;

pub struct Webhook {
    pub port: u16,
    ca: String,
}

impl Webhook {
    /// `answer` gets the path and the review, and gives the `response`. The member `caller` of the review tells
    /// how the API server authenticated.
    pub async fn serve(cluster: &Cluster, answer: fn(&str, &Value) -> Value) -> Webhook {
        let pair = |name: &str| std::fs::read(cluster.path("pki").join(name)).expect("a file");
        let chain = pair("apiserver.crt");
        let chain = CertificateDer::pem_slice_iter(&chain).collect::<Result<Vec<_>, _>>().expect("PEM");
        let key = PrivateKeyDer::from_pem_slice(&pair("apiserver.key")).expect("PEM");
        let config = rustls::ServerConfig::builder()
            .with_client_cert_verifier(request_client_certificate())
            .with_single_cert(chain, key);
        let acceptor = TlsAcceptor::from(Arc::new(config.expect("a pair")));
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let port = listener.local_addr().expect("its address").port();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(stream) = acceptor.accept(stream).await else { continue };
                let has_certificate = stream.get_ref().1.peer_certificates().is_some();
                let service = service_fn(move |request| respond(request, has_certificate, answer));
                let connection = hyper::server::conn::http1::Builder::new()
                    .serve_connection(TokioIo::new(stream), service);
                tokio::spawn(connection);
            }
        });
        Webhook { port, ca: STANDARD.encode(cluster.pki.ca_pem()) }
    }

    /// The `clientConfig` that leads to a path of it.
    pub fn at(&self, path: &str) -> Value {
        json!({ "url": format!("https://127.0.0.1:{}/{path}", self.port), "caBundle": self.ca })
    }
}

async fn respond(
    request: Request<Incoming>,
    has_certificate: bool,
    answer: fn(&str, &Value) -> Value,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let path = request.uri().path().trim_start_matches('/').to_owned();
    let authorization = request.headers().get("authorization").and_then(|value| value.to_str().ok());
    let caller = json!({ "authorization": authorization, "certificate": has_certificate });
    let body = request.into_body().collect().await.expect("a body").to_bytes();
    let mut review: Value = serde_json::from_slice(&body).expect("JSON");
    review["request"]["caller"] = caller;
    let mut response = answer(&path, &review["request"]);
    response["uid"] = review["request"]["uid"].clone();
    let said = json!({ "apiVersion": review["apiVersion"], "kind": review["kind"], "response": response });
    Ok(Response::new(Full::new(said.to_string().into())))
}
