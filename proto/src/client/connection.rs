//! One HTTP/2 connection to an apiserver, with the client's credential. gRPC and REST calls share it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode};
use tonic::body::Body;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

use super::config::{ClientConfig, Credential};
use super::error::Error;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Connects on first use and again after a failure. Clones share the connection.
#[derive(Clone)]
pub(super) struct Connection {
    channel: Channel,
    server: Arc<Server>,
}

struct Server {
    endpoint: Endpoint,
    authorization: Option<HeaderValue>,
    lacks_grpc: AtomicBool,
}

impl Connection {
    pub fn new(config: &ClientConfig) -> Result<Self, Error> {
        let bad = |error: tonic::transport::Error| Error::Config(format!("{}: {error}", config.server));
        let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(&config.ca_pem));
        let (tls, authorization) = match &config.credential {
            Credential::ClientCert { cert_pem, key_pem } => {
                (tls.identity(Identity::from_pem(cert_pem, key_pem)), None)
            }
            Credential::Token(token) => (tls, Some(bearer(token)?)),
        };
        let endpoint = Endpoint::from_shared(config.server.clone())
            .map_err(bad)?
            .user_agent(config.user_agent.clone())
            .map_err(bad)?
            .tls_config(tls)
            .map_err(bad)?
            .connect_timeout(CONNECT_TIMEOUT)
            .http2_keep_alive_interval(Duration::from_secs(30))
            .keep_alive_while_idle(true)
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(16 << 20)
            .tcp_nodelay(true);
        let channel = endpoint.connect_lazy();
        Ok(Self {
            channel,
            server: Arc::new(Server { endpoint, authorization, lacks_grpc: AtomicBool::new(false) }),
        })
    }

    /// A separate connection to the same server.
    pub fn another(&self) -> Self {
        Self { channel: self.server.endpoint.connect_lazy(), server: self.server.clone() }
    }

    /// Whether the server has answered a gRPC call as it answers an unknown path.
    pub fn lacks_grpc(&self) -> bool {
        self.server.lacks_grpc.load(Ordering::Relaxed)
    }
}

impl tower::Service<Request<Body>> for Connection {
    type Response = Response<Body>;
    type Error = tonic::transport::Error;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.channel.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(value) = &self.server.authorization {
            request.headers_mut().insert(AUTHORIZATION, value.clone());
        }
        let server = is_grpc(request.headers()).then(|| self.server.clone());
        let response = self.channel.call(request);
        Box::pin(async move {
            let mut response = response.await?;
            if let Some(server) = server {
                server.learn_from(&response);
                if response.status() == StatusCode::UNAUTHORIZED {
                    // tonic would read the JSON body as a gRPC frame and report a protocol error.
                    response = tonic::Status::unauthenticated("the credential was rejected").into_http();
                }
            }
            Ok(response)
        })
    }
}

impl Server {
    /// Reads from the response to a gRPC call which protocol the server speaks.
    fn learn_from(&self, response: &Response<Body>) {
        // A process has many clients of the same server, and logs one line for all of them.
        static GRPC: Once = Once::new();
        static REST: Once = Once::new();
        let server = self.endpoint.uri();
        if is_grpc(response.headers()) {
            GRPC.call_once(|| tracing::info!(%server, "talking to a Balsa apiserver over gRPC"));
        } else if matches!(response.status().as_u16(), 403..=405 | 415) {
            self.lacks_grpc.store(true, Ordering::Relaxed);
            REST.call_once(|| tracing::info!(%server, "talking to a Kubernetes API server over REST"));
        }
    }
}

fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"))
}

fn bearer(token: &str) -> Result<HeaderValue, Error> {
    let mut value = HeaderValue::try_from(format!("Bearer {token}"))
        .map_err(|_| Error::Config("the token has characters that a header cannot carry".to_owned()))?;
    value.set_sensitive(true);
    Ok(value)
}
