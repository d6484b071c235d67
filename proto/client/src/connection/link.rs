//! One HTTP/2 connection to one apiserver.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use http::header::{AUTHORIZATION, USER_AGENT};
use http::{Request, Response, Uri};
use http_body_util::{BodyExt, Limited};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;

use super::access::Access;
use super::limits::{
    CONNECT_TIMEOUT, PING_INTERVAL, PING_TIMEOUT, RARE_PING, TCP_KEEPALIVE, TCP_USER_TIMEOUT,
};
use balsa_base::reloading_cert::not_after;

/// `/readyz` prints one line for each check.
const READYZ_BYTES: usize = 64 << 10;

/// The socket closes when the link and all its responses are dropped, or at [`Link::cut`].
pub struct Link {
    pub server: Uri,
    pub access: Arc<Access>,
    sender: http2::SendRequest<Body>,
    /// The earlier end of the client's and the server's certificate.
    not_after: Option<SystemTime>,
    tasks: Tasks,
}

/// Runs hyper's tasks of one connection until the token is cancelled.
#[derive(Clone, Default)]
struct Tasks(CancellationToken);

impl Link {
    pub async fn open(server: &Uri, access: &Arc<Access>) -> io::Result<Self> {
        let (host, port, is_tls) = address(server);
        let stream = timeout(CONNECT_TIMEOUT, tcp(host, port)).await??;
        let pings_rarely = access.config.is_node || stream.peer_addr()?.ip().is_loopback();
        let (ping_interval, ping_timeout) =
            if pings_rarely { (RARE_PING, RARE_PING) } else { (PING_INTERVAL, PING_TIMEOUT) };
        let (stream, server_end) = if is_tls {
            let stream = timeout(CONNECT_TIMEOUT, tls(stream, host, access)).await??;
            let end = stream.get_ref().1.peer_certificates().and_then(<[_]>::first).and_then(not_after);
            (Either::Left(stream), end)
        } else {
            (Either::Right(stream), None)
        };
        let tasks = Tasks::default();
        let (sender, connection) = http2::Builder::new(tasks.clone())
            .timer(TokioTimer::new())
            .keep_alive_interval(ping_interval)
            .keep_alive_timeout(ping_timeout)
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(16 << 20)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(io::Error::other)?;
        hyper::rt::Executor::execute(&tasks, connection);
        let not_after = server_end.into_iter().chain(access.not_after).min();
        Ok(Self { server: server.clone(), access: access.clone(), sender, not_after, tasks })
    }

    pub async fn send(&self, mut request: Request<Body>) -> Result<Response<Body>, Status> {
        let mut url = self.server.clone().into_parts();
        url.path_and_query = request.uri().path_and_query().cloned();
        *request.uri_mut() = Uri::from_parts(url).map_err(|error| Status::internal(error.to_string()))?;
        request.headers_mut().insert(USER_AGENT, self.access.user_agent.clone());
        if let Some(value) = &self.access.authorization {
            request.headers_mut().insert(AUTHORIZATION, value.clone());
        }
        let response = self.sender.clone().send_request(request).await.map_err(|error| {
            let cause = std::error::Error::source(&error).map(|cause| format!(": {cause}"));
            Status::unavailable(format!("{}: {error}{}", self.server, cause.unwrap_or_default()))
        })?;
        Ok(response.map(Body::new))
    }

    /// A refused credential counts as ready, because every other server would refuse it too.
    pub async fn is_ready(&self) -> bool {
        let request = Request::get("/readyz").body(Body::empty()).expect("the request is a constant");
        let check = async {
            let (head, body) = self.send(request).await.ok()?.into_parts();
            // Dropping an unread body would reset the stream, and servers count resets against a client.
            Body::new(Limited::new(body, READYZ_BYTES)).collect().await.ok()?;
            Some(!head.status.is_server_error())
        };
        timeout(CONNECT_TIMEOUT, check).await == Ok(Some(true))
    }

    pub fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// The time until one of its certificates ends.
    pub fn time_left(&self) -> Duration {
        self.not_after.map_or(Duration::MAX, |end| end.duration_since(SystemTime::now()).unwrap_or_default())
    }

    /// Fails all calls and streams.
    pub fn cut(&self) {
        self.tasks.0.cancel();
    }
}

impl<F: Future<Output: Send> + Send + 'static> hyper::rt::Executor<F> for Tasks {
    fn execute(&self, task: F) {
        balsa_base::task::spawn(self.0.clone().run_until_cancelled_owned(task));
    }
}

/// Costs the server no TLS handshake.
pub async fn is_listening(server: &Uri) -> bool {
    let (host, port, _) = address(server);
    matches!(timeout(CONNECT_TIMEOUT, TcpStream::connect((host, port))).await, Ok(Ok(_)))
}

/// Returns the host, the port, and whether it speaks TLS.
fn address(server: &Uri) -> (&str, u16, bool) {
    let is_tls = server.scheme_str() == Some("https");
    (
        server.host().unwrap_or_default().trim_matches(['[', ']']),
        server.port_u16().unwrap_or(if is_tls { 443 } else { 80 }),
        is_tls,
    )
}

async fn tcp(host: &str, port: u16) -> io::Result<TcpStream> {
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    let socket = SockRef::from(&stream);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(TCP_KEEPALIVE).with_interval(TCP_KEEPALIVE))?;
    socket.set_tcp_user_timeout(Some(TCP_USER_TIMEOUT))?;
    Ok(stream)
}

async fn tls(stream: TcpStream, host: &str, access: &Access) -> io::Result<TlsStream<TcpStream>> {
    let name = access.config.tls_server_name.as_deref().unwrap_or(host).to_owned();
    let name = ServerName::try_from(name).map_err(io::Error::other)?;
    let stream = TlsConnector::from(access.tls.clone()).connect(name, stream).await?;
    match stream.get_ref().1.alpn_protocol() {
        Some(b"h2") => Ok(stream),
        _ => Err(io::Error::other("the server does not offer HTTP/2")),
    }
}
