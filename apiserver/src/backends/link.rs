//! HTTPS to one API server behind this one: connections are kept and shared, HTTP/2 where it is spoken.
//!
//! In: requests to `https://ADDRESS:PORT/…`. Its certificate is checked for the name of its Service, whatever the address. Ours is
//! that of the front proxy, so that it believes whom we name. A request that changes the protocol has a connection of its own.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use balsa_base::causes::root_cause;
use balsa_base::unverified::AnyServer;
use balsa_base::{http_client, tls_client};
use futures::future::BoxFuture;
use http::header::HOST;
use http::uri::{PathAndQuery, Uri};
use http::{HeaderValue, Request, Response};
use hyper::body::Incoming;
use hyper_rustls::MaybeHttpsStream;
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use rustls::sign::CertifiedKey;
use tokio_rustls::TlsConnector;

use crate::body::Body;
use crate::egress::{self, Dialer};
use crate::{limits, trust};

/// Whom a server must be.
pub struct Expected<'a> {
    /// `NAME.NAMESPACE.svc`
    pub name: &'a str,
    /// As the object has it: PEM in base64. Empty: those that the machine trusts.
    pub ca_bundle: &'a str,
    /// Anybody will do.
    pub is_unverified: bool,
}

pub struct Link {
    shared: Connector,
    pool: Mutex<Pool>,
    /// Speaks HTTP/1.1 only: HTTP/2 has no upgrades.
    alone: Connector,
}

/// Shared connections, and the client certificate that they were made with.
struct Pool {
    client: Client<Connector, Body>,
    shown: Option<Arc<CertifiedKey>>,
}

impl Pool {
    fn new(connector: &Connector) -> Pool {
        let client = Client::builder(TokioExecutor::new())
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(limits::BACKEND_IDLE)
            .pool_max_idle_per_host(limits::BACKEND_IDLE_CONNECTIONS)
            // A server that has gone without a word is noticed, and requests go to another connection.
            .http2_keep_alive_interval(limits::BACKEND_SIGN_INTERVAL)
            .http2_keep_alive_timeout(limits::BACKEND_SIGN_PATIENCE)
            .build(connector.clone());
        Pool { client, shown: connector.shown() }
    }
}

impl Link {
    /// The error says what is wrong with the bundle.
    pub fn new(
        dialer: Dialer,
        expected: &Expected<'_>,
        identity: Option<Arc<dyn ResolvesClientCert>>,
    ) -> Result<Link, String> {
        let verifier: Arc<dyn ServerCertVerifier> = match expected.is_unverified {
            true => Arc::new(AnyServer::new(&aws_lc_rs::default_provider())),
            false => trust::verifier(expected.ca_bundle)?,
        };
        Link::through(dialer, expected.name, verifier, identity)
    }

    pub(crate) fn through(
        dialer: Dialer,
        name: &str,
        verifier: Arc<dyn ServerCertVerifier>,
        identity: Option<Arc<dyn ResolvesClientCert>>,
    ) -> Result<Link, String> {
        let mut tls = tls_client::anonymous(verifier);
        if let Some(identity) = identity {
            tls.client_auth_cert_resolver = identity;
        }
        // A resumed session would go on with the previous certificate.
        tls.resumption = Resumption::disabled();
        let name = ServerName::try_from(name.to_owned()).map_err(|error| error.to_string())?;
        let alone = Connector {
            dialer: dialer.clone(),
            tls: TlsConnector::from(Arc::new(tls.clone())),
            name: name.clone(),
        };
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let shared = Connector { dialer, tls: TlsConnector::from(Arc::new(tls)), name };
        Ok(Link { pool: Mutex::new(Pool::new(&shared)), shared, alone })
    }

    /// Servers check the certificate of a connection at every request, so a renewal needs new connections.
    fn client(&self) -> Client<Connector, Body> {
        let shown = self.shared.shown();
        let mut pool = self.pool.lock();
        if shown.as_ref().map(|pair| &pair.cert) != pool.shown.as_ref().map(|pair| &pair.cert) {
            *pool = Pool::new(&self.shared);
        }
        pool.client.clone()
    }

    /// The head of the answer; the error says why there is none.
    pub async fn send(&self, request: Request<Body>) -> Result<Response<Incoming>, String> {
        self.client().request(request).await.map_err(|error| root_cause(&error))
    }

    /// As `send`, for a request that asks for another protocol.
    pub async fn upgrade(&self, mut request: Request<Body>) -> Result<Response<Incoming>, String> {
        let uri = std::mem::take(request.uri_mut());
        let stream = self.alone.clone().connect(uri.clone()).await.map_err(|error| error.to_string())?;
        let host = uri.authority().and_then(|authority| HeaderValue::from_str(authority.as_str()).ok());
        request.headers_mut().extend(host.map(|host| (HOST, host)));
        let path = uri.into_parts().path_and_query.unwrap_or(PathAndQuery::from_static("/"));
        *request.uri_mut() = Uri::from(path);
        let mut sender =
            http_client::handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
        sender.send_request(request).await.map_err(|error| error.to_string())
    }
}

/// Always TLS. It tells the client which HTTP was agreed on.
type Stream = MaybeHttpsStream<TokioIo<egress::Stream>>;

#[derive(Clone)]
struct Connector {
    dialer: Dialer,
    tls: TlsConnector,
    name: ServerName<'static>,
}

impl Connector {
    fn shown(&self) -> Option<Arc<CertifiedKey>> {
        self.tls.config().client_auth_cert_resolver.resolve(&[], &[])
    }

    async fn connect(self, uri: Uri) -> io::Result<Stream> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = uri.port_u16().unwrap_or(443);
        let made = async {
            let stream = self.dialer.dial(host, port).await.map_err(|error| {
                let why = match error.kind() {
                    io::ErrorKind::ConnectionRefused => "connect: connection refused".to_owned(),
                    _ => error.to_string(),
                };
                io::Error::new(error.kind(), format!("dial tcp {host}:{port}: {why}"))
            })?;
            self.tls.connect(self.name, TokioIo::new(TokioIo::new(stream))).await
        };
        let late = || io::Error::new(io::ErrorKind::TimedOut, format!("dial tcp {host}:{port}: i/o timeout"));
        let stream =
            tokio::time::timeout(limits::UPSTREAM_CONNECT_TIMEOUT, made).await.map_err(|_| late())??;
        Ok(Stream::Https(TokioIo::new(stream)))
    }
}

impl tower::Service<Uri> for Connector {
    type Response = Stream;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Stream>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(self.clone().connect(uri))
    }
}
