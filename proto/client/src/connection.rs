//! Keeps one HTTP/2 connection to a healthy API server, for both gRPC and REST calls.
//!
//! Promised: the client leaves a machine that lost power in about 3 s (a node in 4 s), and a server that hangs or is not ready about 3 s
//! after a call met it (12 s if it only watches). A changed kubeconfig is in use within a second, and no connection outlives
//! the client's or the server's certificate.
//! Not promised: calls that are in flight at such a moment fail, and are not repeated, for they may have been executed.

mod access;
mod dial;
mod driver;
mod give_way;
mod limits;
mod link;

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once};
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Request, Response, StatusCode, Uri};
use tokio::time::timeout;
use tonic::body::Body;
use tonic::{Code, Status};

use self::access::FollowedAccess;
use self::driver::Handle;
pub(super) use self::limits::REQUEST_TIMEOUT;
use super::config::ClientConfig;
use super::error::Error;

/// Connects on first use and again after a failure. Clones share the connection.
#[derive(Clone)]
pub(super) struct Connection {
    access: Arc<FollowedAccess>,
    driver: Handle,
    lacks_grpc: Arc<AtomicBool>,
}

impl Connection {
    pub fn new(config: &ClientConfig) -> Result<Self, Error> {
        let access = Arc::new(FollowedAccess::new(config)?);
        Ok(Self { driver: Handle::spawn(access.clone()), access, lacks_grpc: Arc::default() })
    }

    /// A separate connection to the same servers.
    pub fn another(&self) -> Self {
        Self { driver: Handle::spawn(self.access.clone()), ..self.clone() }
    }

    /// Whether a server has answered a gRPC call as it answers an unknown path.
    pub fn lacks_grpc(&self) -> bool {
        self.lacks_grpc.load(Ordering::Relaxed)
    }

    async fn send(self, mut request: Request<Body>) -> Result<Response<Body>, Status> {
        crate::cause::add_headers(request.headers_mut());
        let is_grpc = is_grpc(request.headers());
        if is_watch(request.uri()) {
            self.driver.note_watch();
        }
        let link = self.driver.link().await.map_err(Status::unavailable)?;
        let mut sending = pin!(link.send(request));
        let response = match timeout(limits::SLOW_CALL, &mut sending).await {
            Ok(response) => response?,
            Err(_) => self.wait_in_doubt(sending).await?,
        };
        if is_server_failure(&response) {
            self.driver.doubt();
        }
        if is_grpc {
            self.learn_from(&link.server, &response);
            if response.status() == StatusCode::UNAUTHORIZED {
                // tonic would read the JSON body as a gRPC frame and report a protocol error.
                return Ok(Status::unauthenticated("the credential was rejected").into_http());
            }
            if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                return Ok(Status::unavailable("the server is not ready").into_http());
            }
        }
        Ok(response)
    }

    /// Has the server checked, now and at intervals, because a long poll can stall as a watch does.
    async fn wait_in_doubt<T>(&self, sending: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let mut sending = pin!(timeout(REQUEST_TIMEOUT, sending));
        loop {
            self.driver.doubt();
            if let Ok(ended) = timeout(limits::WATCH_CHECK_INTERVAL, &mut sending).await {
                return ended.map_err(|_| Status::deadline_exceeded("the call timed out"))?;
            }
        }
    }

    /// Reads from the response to a gRPC call which protocol the server speaks.
    fn learn_from(&self, server: &Uri, response: &Response<Body>) {
        // A process has many clients of the same server, and logs one line for all of them.
        static GRPC: Once = Once::new();
        static REST: Once = Once::new();
        if is_grpc(response.headers()) {
            GRPC.call_once(|| tracing::info!(%server, "talking to a Balsa apiserver over gRPC"));
        } else if matches!(response.status().as_u16(), 403..=405 | 415) {
            self.lacks_grpc.store(true, Ordering::Relaxed);
            REST.call_once(|| tracing::info!(%server, "talking to a Kubernetes API server over REST"));
        }
    }
}

impl tower::Service<Request<Body>> for Connection {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.clone().send(request))
    }
}

fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"))
}

fn is_watch(url: &Uri) -> bool {
    url.path().ends_with("/Watch") || url.query().is_some_and(|query| query.contains("watch=true"))
}

fn is_server_failure(response: &Response<Body>) -> bool {
    let code = response.headers().get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes()));
    response.status().is_server_error()
        || matches!(code, Some(Code::Unavailable | Code::DeadlineExceeded | Code::Internal))
}
