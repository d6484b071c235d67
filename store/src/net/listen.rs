//! Listeners: one port for gRPC and plain HTTP, over TCP or a socket in the file system, in the clear or with TLS, as the
//! URL's scheme says.

#![expect(
    clippy::disallowed_methods,
    reason = "socket files are touched before the member serves, and after it has stopped"
)]

use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_base::client_cert::log_failed_handshake;
use balsa_base::head::Head;
use balsa_base::listener::{Connections, Limits, retry_accept};
use futures::{FutureExt, TryFutureExt};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::GracefulShutdown;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader};
use tokio::net::{TcpListener, TcpSocket, UnixListener};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tower::{Service, ServiceExt};

use super::authority_rewriter::AuthorityRewriter;
use super::calls::Calls;
use super::cork::corked;
use super::credentials::{self, CommonName, Connection};
use super::tls::{Inbound, check_origin};
use crate::config::{Address, Serving, Url};
use crate::limits::{
    CONNECTION_WINDOW_BYTES, DRAIN_TIMEOUT, MAX_CANCELLED_CALLS, STREAM_WINDOW_BYTES, TLS_HANDSHAKE_TIMEOUT,
};

#[derive(Debug, thiserror::Error)]
#[error("{url} cannot be listened on")]
pub struct BindError {
    pub url: String,
    pub source: io::Error,
}

/// Connections that wait to be accepted. A burst beyond it costs the next client a second, until its SYN is sent again.
const ACCEPT_BACKLOG: u32 = 4096;

/// A bound port that does not accept yet.
pub struct Listener {
    socket: Socket,
    tls: Option<Inbound>,
    /// The port is listed with both schemes, so the first byte of a connection decides.
    pub(super) is_tls_optional: bool,
    serving: Serving,
}

impl Listener {
    pub(crate) fn tls(&self) -> Option<Inbound> {
        self.tls.clone()
    }

    pub async fn bind(url: &Url, tls: Option<&Inbound>, serving: &Serving) -> Result<Listener, BindError> {
        let socket = Socket::bind(url, serving.reuse_port).await;
        let socket = socket.map_err(|source| BindError { url: url.to_string(), source })?;
        Ok(Listener {
            socket,
            tls: tls.filter(|_| url.tls).cloned(),
            is_tls_optional: false,
            serving: serving.clone(),
        })
    }

    /// Accepts until `shutdown`, then lets open requests finish for a moment.
    pub async fn serve<S>(self, service: S, shutdown: CancellationToken)
    where
        S: Service<Request<Incoming>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
        S::Future: Send + 'static,
    {
        let (graceful, cut) = (GracefulShutdown::new(), CancellationToken::new());
        let connections = Connections::new(Limits::MANY_CLIENTS);
        while let Some((stream, origin)) =
            shutdown.run_until_cancelled(retry_accept(|| self.socket.accept())).await
        {
            let (stream, peer) = connections.admit(stream, origin);
            let calls = Calls::default();
            let (http, service, watcher) =
                (builder(&self.serving, calls.clone()), Mutex::new(service.clone()), graceful.watcher());
            let (tls, cut) = (self.tls.clone(), cut.clone());
            balsa_base::task::spawn(async move {
                let stream: Box<dyn Duplex> = Box::new(stream);
                let prepared = if self.is_tls_optional {
                    prepare_either(stream, origin, tls).await
                } else {
                    prepare(stream, origin, tls).await
                };
                let Some((stream, known)) = prepared else { return };
                // Passwords and tokens are checked further up, so a client without a certificate is known by its address.
                if let Some(CommonName(name)) = &known.common_name {
                    peer.identify(name);
                }
                let address: Arc<str> = origin.map(|origin| origin.to_string()).unwrap_or_default().into();
                let service = service_fn(move |mut request: Request<Incoming>| {
                    peer.identify(&address);
                    credentials::remember(request.extensions_mut(), &known);
                    let head = Head::of(&request);
                    call(&mut *service.lock(), request).map_ok(move |response| head.trim(response))
                });
                let (stream, driver) = corked(stream);
                let connection = http
                    .serve_connection_with_upgrades(TokioIo::new(AuthorityRewriter::new(stream)), service);
                let served = cut
                    .run_until_cancelled(driver.run(calls.run(watcher.watch(connection.into_owned()))))
                    .await;
                if let Some(Err(error)) = served.map(|served| served?) {
                    tracing::debug!(%error, "a connection ended with an error");
                }
            });
        }
        drop(self.socket);
        if tokio::time::timeout(DRAIN_TIMEOUT, graceful.shutdown()).await.is_err() {
            tracing::debug!("open requests are cut off");
        }
        cut.cancel();
    }
}

/// Clones the service only if it is not ready. A clone of the client port's stack touches dozens of shared counters.
fn call<R, S: Service<R> + Clone>(
    service: &mut S,
    request: R,
) -> impl Future<Output = Result<S::Response, S::Error>> + use<R, S> {
    match service.ready().now_or_never() {
        Some(Ok(ready)) => ready.call(request).left_future(),
        _ => Box::pin(service.clone().oneshot(request)).right_future(),
    }
}

/// A byte stream, in the clear or not.
pub trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// Does the TLS handshake, if the port has TLS.
pub(crate) async fn prepare(
    stream: Box<dyn Duplex>,
    origin: Option<IpAddr>,
    tls: Option<Inbound>,
) -> Option<(Box<dyn Duplex>, Connection)> {
    let Some(tls) = tls else { return Some((stream, Connection::default())) };
    match tokio::time::timeout(TLS_HANDSHAKE_TIMEOUT, shake_hands(stream, origin, tls)).await {
        Ok(Ok(prepared)) => Some(prepared),
        Ok(Err(error)) => {
            log_failed_handshake(origin.map_or_else(|| "local".to_owned(), |from| from.to_string()), &error);
            None
        }
        Err(_) => None,
    }
}

async fn prepare_either(
    stream: Box<dyn Duplex>,
    origin: Option<IpAddr>,
    tls: Option<Inbound>,
) -> Option<(Box<dyn Duplex>, Connection)> {
    const HANDSHAKE_RECORD: u8 = 22;
    let mut stream = BufReader::with_capacity(1, stream);
    let first = *tokio::time::timeout(TLS_HANDSHAKE_TIMEOUT, stream.fill_buf()).await.ok()?.ok()?.first()?;
    prepare(Box::new(stream), origin, tls.filter(|_| first == HANDSHAKE_RECORD)).await
}

async fn shake_hands(
    stream: Box<dyn Duplex>,
    origin: Option<IpAddr>,
    tls: Inbound,
) -> io::Result<(Box<dyn Duplex>, Connection)> {
    let stream = TlsAcceptor::from(tls.config).accept(stream).await?;
    let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first).cloned();
    if let (Some(shown), Some(origin), true) = (&shown, origin, tls.checks_origin) {
        check_origin(shown, origin).await.map_err(io::Error::other)?;
    }
    let common_name = shown.and_then(|certificate| CommonName::of_certificate(&certificate));
    Ok((Box::new(stream), Connection { is_encrypted: true, common_name }))
}

/// A listening socket.
enum Socket {
    Tcp(TcpListener),
    /// The file is dropped first: its inode cannot be reused while the listener is open.
    Unix {
        _file: SocketFile,
        listener: UnixListener,
    },
}

/// Removes the file when it is dropped.
struct SocketFile {
    path: PathBuf,
    /// Device and number of the file that was made here.
    identity: Option<(u64, u64)>,
}

impl SocketFile {
    fn at(path: &Path) -> Self {
        SocketFile { path: path.to_owned(), identity: identity(path) }
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        // The file may have been replaced by the socket of another process.
        if self.identity.is_some() && self.identity == identity(&self.path) {
            drop(std::fs::remove_file(&self.path));
        }
    }
}

fn identity(path: &Path) -> Option<(u64, u64)> {
    std::fs::symlink_metadata(path).ok().map(|metadata| (metadata.dev(), metadata.ino()))
}

impl Socket {
    async fn bind(url: &Url, reuse_port: bool) -> io::Result<Socket> {
        match &url.address {
            Address::Tcp { port, .. } => bind(url.host(), *port, reuse_port).await.map(Socket::Tcp),
            Address::Socket(path) => {
                remove_stale(path)?;
                let listener = UnixListener::bind(path)?;
                Ok(Socket::Unix { _file: SocketFile::at(path), listener })
            }
        }
    }

    /// A connection and the address that it comes from, if it has one.
    async fn accept(&self) -> io::Result<(Box<dyn Duplex>, Option<IpAddr>)> {
        match self {
            Socket::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                if let Err(error) = stream.set_nodelay(true) {
                    tracing::debug!(%error, "a connection keeps Nagle's delay");
                }
                Ok((Box::new(stream), Some(from.ip().to_canonical())))
            }
            Socket::Unix { listener, .. } => Ok((Box::new(listener.accept().await?.0), None)),
        }
    }
}

/// Removes the socket that a killed process left. A file that is no socket stays, and so does a socket that has a listener.
/// Binding then fails.
fn remove_stale(path: &Path) -> io::Result<()> {
    match std::fs::symlink_metadata(path) {
        Ok(metadata) if metadata.file_type().is_socket() => {
            // Only this error proves that there is no listener.
            let is_stale = std::os::unix::net::UnixStream::connect(path)
                .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused);
            if is_stale { std::fs::remove_file(path) } else { Ok(()) }
        }
        Ok(_) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// The first address of the host that can be bound.
async fn bind(host: String, port: u16, reuse_port: bool) -> io::Result<TcpListener> {
    let mut refused = io::Error::other("the host has no address");
    for address in tokio::net::lookup_host((host, port)).await? {
        match listen(address, reuse_port) {
            Ok(listener) => return Ok(listener),
            Err(error) => refused = error,
        }
    }
    Err(refused)
}

fn listen(address: SocketAddr, reuse_port: bool) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    socket.set_reuseport(reuse_port)?;
    socket.bind(address)?;
    socket.listen(ACCEPT_BACKLOG)
}

fn builder(serving: &Serving, calls: Calls) -> Builder<Calls> {
    let mut builder = Builder::new(calls);
    builder.http1().timer(TokioTimer::new());
    builder
        .http2()
        .timer(TokioTimer::new())
        .auto_date_header(false)
        .max_concurrent_streams(serving.max_concurrent_streams)
        .max_pending_accept_reset_streams(MAX_CANCELLED_CALLS)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .keep_alive_interval(serving.ping_interval)
        .keep_alive_timeout(serving.ping_timeout);
    builder
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_socket_of_another_process_stays() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("socket");
        let url = Url { tls: false, address: Address::Socket(path.clone()) };
        let old = Socket::bind(&url, false).await.expect("binds");
        std::fs::remove_file(&path).expect("is there");
        let new = Socket::bind(&url, false).await.expect("binds");
        drop(old);
        assert!(path.exists(), "the new one is taken away with the old one");
        drop(new);
        assert!(!path.exists(), "nobody listens any more");
    }
}
