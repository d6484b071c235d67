//! A gRPC server's address with the TLS settings to reach it.
//!
//! tonic's own TLS refuses client certificates of X.509 version 1. So the handshake is done here, and tonic sees a plain endpoint.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use http::Uri;
use hyper_util::rt::TokioIo;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::ServerName;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tonic::transport::{Channel, Endpoint, Error};
use tower::Service;

use crate::tls_client;

const HTTPS_PORT: u16 = 443;
/// For TCP and TLS together, unless the endpoint sets its own.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

type Stream = TokioIo<TlsStream<Either<TcpStream, UnixStream>>>;
type Dialling = BoxFuture<'static, io::Result<Stream>>;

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
        let mut config = tls_client::config(verifier, identity.map(|(chain, key)| (&chain[..], &key[..])))?;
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

    /// tonic reports its own connect timeout as a plain transport error. Callers repeat a write only after a `ConnectError`,
    /// which says that nothing was sent. So the timeout runs inside the connector, and tonic's is moved out of the way.
    fn dialer(
        &self,
        endpoint: &Endpoint,
    ) -> (Endpoint, impl Service<Uri, Response = Stream, Error = io::Error, Future = Dialling> + use<>) {
        let (tls, limit) = (self.clone(), endpoint.get_connect_timeout().unwrap_or(CONNECT_TIMEOUT));
        let dial = move |uri| -> Dialling {
            let connect = tls.clone().connect(uri);
            Box::pin(async move { tokio::time::timeout(limit, connect).await? })
        };
        (endpoint.clone().connect_timeout(limit.saturating_mul(2)), tower::service_fn(dial))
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
        match self.tls.as_ref().map(|tls| tls.dialer(&self.endpoint)) {
            Some((endpoint, dialer)) => endpoint.connect_with_connector(dialer).await,
            None => self.endpoint.connect().await,
        }
    }

    /// Connects at the first call.
    pub fn connect_lazy(&self) -> Channel {
        match self.tls.as_ref().map(|tls| tls.dialer(&self.endpoint)) {
            Some((endpoint, dialer)) => endpoint.connect_with_connector_lazy(dialer),
            None => self.endpoint.connect_lazy(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error;

    use rustls::RootCertStore;
    use tonic::ConnectError;

    use super::{Duration, Target, Tls};
    use crate::server_cert::verifier;
    use balsa_wire::health::HealthCheckRequest;
    use balsa_wire::health::health_client::HealthClient;

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_times_out_says_that_nothing_was_sent() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let tls = Tls::new(verifier(RootCertStore::empty()), None).unwrap();
        let target = Target::new(&format!("https://{}", silent.local_addr().unwrap()), Some(tls)).unwrap();
        let channel = target.tune(|endpoint| endpoint.connect_timeout(Duration::from_secs(2))).connect_lazy();
        let status = HealthClient::new(channel).check(HealthCheckRequest::default()).await.unwrap_err();
        let mut causes = std::iter::successors(status.source(), |&error| error.source());
        assert!(causes.any(|error| error.is::<ConnectError>()), "{status:?}");
    }
}
