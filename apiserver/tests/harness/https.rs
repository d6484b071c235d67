//! The HTTPS server on loopback behind every mock: webhooks, token issuers, kubelets and extension servers.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::sync::Arc;

use balsa_apiserver::pki::CertKey;
use bytes::Bytes;
use futures::FutureExt;
use http::{Request, Response};
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{WebPkiClientVerifier, danger::ClientCertVerifier};
use rustls::{RootCertStore, ServerConfig};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

pub type Body = UnsyncBoxBody<Bytes, Infallible>;

pub fn chain(pem: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().expect("PEM")
}

pub fn roots(ca_pem: &str) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    chain(ca_pem).into_iter().for_each(|ca| roots.add(ca).expect("a CA"));
    roots
}

/// Demands a client certificate from this CA.
pub fn signed_by(ca_pem: &str) -> Arc<dyn ClientCertVerifier> {
    WebPkiClientVerifier::builder(Arc::new(roots(ca_pem))).build().expect("a verifier")
}

pub fn tls(serving: &CertKey, clients: Arc<dyn ClientCertVerifier>) -> ServerConfig {
    let key = PrivateKeyDer::from_pem_slice(serving.key_pem.as_bytes()).expect("PEM");
    let builder = ServerConfig::builder().with_client_cert_verifier(clients);
    builder.with_single_cert(chain(&serving.cert_pem), key).expect("a pair")
}

/// `answer` gets each request and its client certificate. Returns the port, and the task that owns all connections.
pub async fn serve<F: Future<Output = Response<Body>> + Send + 'static>(
    tls: ServerConfig,
    answer: impl Fn(Request<Incoming>, Option<&[u8]>) -> F + Clone + Send + 'static,
) -> (u16, JoinHandle<()>) {
    let acceptor = TlsAcceptor::from(Arc::new(tls));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
    let port = listener.local_addr().expect("its address").port();
    let task = tokio::spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            let (acceptor, answer) = (acceptor.clone(), answer.clone());
            connections.spawn(async move {
                let Ok(stream) = acceptor.accept(stream).await else { return };
                let peer = stream.get_ref().1.peer_certificates().map(|chain| chain[0].to_vec());
                let service = service_fn(move |request| answer(request, peer.as_deref()).never_error());
                let builder = auto::Builder::new(TokioExecutor::new());
                let _ = builder.serve_connection_with_upgrades(TokioIo::new(stream), service).await;
            });
        }
    });
    (port, task)
}

pub fn response(content: impl Into<Bytes>) -> Response<Body> {
    Response::new(Full::new(content.into()).boxed_unsync())
}
