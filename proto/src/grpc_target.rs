//! A gRPC server's address with the TLS settings to reach it.
//!
//! tonic's own TLS refuses client certificates of X.509 version 1. So the handshake is done here, and tonic sees a plain endpoint.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use http::Uri;
use hyper_util::rt::TokioIo;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tonic::transport::{Channel, Endpoint, Error};
use tower::Service;

use crate::certified_key::client_identity;

const HTTPS_PORT: u16 = 443;

type Stream = TokioIo<TlsStream<Either<TcpStream, UnixStream>>>;

/// How to verify a server, and which certificate to show to it. Cheap to clone.
#[derive(Clone)]
pub struct Tls {
    connector: TlsConnector,
    socket: Option<PathBuf>,
}

impl Tls {
    /// `identity` is a certificate chain and its key, in PEM.
    pub fn new(
        verifier: Arc<dyn ServerCertVerifier>,
        identity: Option<&(Vec<u8>, Vec<u8>)>,
    ) -> Result<Self, rustls::Error> {
        let builder = rustls::ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let mut config = match identity {
            Some((chain, key)) => builder.with_client_cert_resolver(client_identity(chain, key)?),
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self { connector: Arc::new(config).into(), socket: None })
    }

    /// Connects to this Unix socket. The URL then gives only the name that the certificate must have.
    pub fn over_socket(self, path: PathBuf) -> Self {
        Self { socket: Some(path), ..self }
    }

    async fn connect(self, uri: Uri) -> io::Result<Stream> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let stream = match &self.socket {
            Some(path) => Either::Right(UnixStream::connect(path).await?),
            None => {
                let stream = TcpStream::connect((host, uri.port_u16().unwrap_or(HTTPS_PORT))).await?;
                stream.set_nodelay(true)?;
                Either::Left(stream)
            }
        };
        self.connector.connect(name, stream).await.map(TokioIo::new)
    }

    fn service(
        &self,
    ) -> impl Service<
        Uri,
        Response = Stream,
        Error = io::Error,
        Future = BoxFuture<'static, io::Result<Stream>>,
    > + use<> {
        let tls = self.clone();
        tower::service_fn(move |uri| -> BoxFuture<'static, _> { Box::pin(tls.clone().connect(uri)) })
    }
}

#[derive(Clone)]
pub struct Target {
    url: String,
    endpoint: Endpoint,
    tls: Option<Tls>,
}

impl Target {
    /// `tls` is used if the URL begins with `https://`. Without it, such a URL fails at the first connection.
    pub fn new(url: &str, tls: Option<Tls>) -> Result<Self, Error> {
        let given = Endpoint::from_shared(url.to_owned())?;
        let Some((address, tls)) = url.strip_prefix("https://").zip(tls) else {
            return Ok(Self { url: url.to_owned(), endpoint: given, tls: None });
        };
        let endpoint = Endpoint::from_shared(format!("http://{address}"))?.origin(given.uri().clone());
        Ok(Self { url: url.to_owned(), endpoint, tls: Some(tls) })
    }

    /// Sets timeouts, keep-alives and windows.
    pub fn tune(self, tune: impl FnOnce(Endpoint) -> Endpoint) -> Self {
        Self { endpoint: tune(self.endpoint), ..self }
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    pub async fn connect(&self) -> Result<Channel, Error> {
        match &self.tls {
            Some(tls) => self.endpoint.connect_with_connector(tls.service()).await,
            None => self.endpoint.connect().await,
        }
    }

    /// Connects at the first call.
    pub fn connect_lazy(&self) -> Channel {
        match &self.tls {
            Some(tls) => self.endpoint.connect_with_connector_lazy(tls.service()),
            None => self.endpoint.connect_lazy(),
        }
    }
}
