//! Serves the kubelet API: logs, exec, attach, port-forward and metrics.
//!
//! HTTPS; who asks is told by a client certificate of the cluster's CA. The API server itself and `system:masters` may do
//! everything; everyone else is asked about with a SubjectAccessReview, as the stock kubelet does with webhook mode.
//!
//! | file | what |
//! |---|---|
//! | [`tls`] | the certificate that is shown, and whose certificates are believed |
//! | [`auth`] | who it is, and whether they may |
//! | [`route`] | paths to verbs |
//! | [`logs`], [`log_file`] | container logs, followed without polling |
//! | [`stream`] | exec, attach and port-forward, tunnelled to the runtime's streaming server |
//! | [`rotate`] | log rotation |

pub mod auth;
mod client_ca;
pub(crate) mod healthz;
pub mod log_file;
pub mod logs;
pub(crate) mod pods_api;
pub(crate) mod proxy_ports;
pub mod rotate;
pub mod route;
mod spdy;
pub mod stream;
mod system_logs;
pub mod tls;
pub(crate) mod tls_policy;
mod websocket;
mod whole_log;

use std::net::SocketAddr;
use std::sync::Arc;

use balsa_base::client_cert::log_failed_handshake;
use balsa_base::flags::kubernetes::Features;
use balsa_base::head::Head;
use balsa_base::listener::{Accepted, Connections, Limits};
use balsa_base::tls_choice::TlsChoice;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{debug, info};

use crate::api_link::ApiLink;
pub use crate::compat::serve::*;
pub use crate::error::serve::ServeError as Error;
use crate::limits;
use crate::pod::facts::Pods;
use crate::pod::paths::Paths;
use crate::runtime::Runtime;

/// What requests are answered from.
pub struct Context {
    pub runtime: Arc<dyn Runtime>,
    pub link: Option<Arc<dyn ApiLink>>,
    pub pods: watch::Receiver<Pods>,
    /// Counts changes in the runtime, so that a followed log ends with its container.
    pub generation: watch::Receiver<u64>,
    pub usage: crate::usage::Usage,
    pub paths: Paths,
    pub node_name: String,
}

/// The parts of the API that the configuration turns off.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Restrictions {
    /// `enableDebuggingHandlers: false`
    pub refuses_debugging: bool,
    /// `enableSystemLogHandler: false`
    pub refuses_system_logs: bool,
    /// `authentication.webhook.enabled: false`
    pub refuses_tokens: bool,
    /// `featureGates`
    pub features: Features,
}

pub struct Server {
    restrictions: Restrictions,
    listener: TcpListener,
    acceptor: client_ca::Acceptor,
    context: Arc<Context>,
}

impl Server {
    /// Binds now, so that a taken port is reported at the start.
    pub(crate) async fn listen(
        address: SocketAddr,
        identity: tls::Identity,
        policy: &TlsChoice,
        restrictions: Restrictions,
        context: Context,
    ) -> Result<Self, Error> {
        let listener = TcpListener::bind(address).await.map_err(|source| Error::Bind { address, source })?;
        let acceptor = client_ca::Acceptor::new(identity, policy.clone())?;
        info!(%address, "node agent API listens");
        Ok(Self { restrictions, listener, acceptor, context: Arc::new(context) })
    }

    pub(crate) fn following_client_ca(mut self, file: Option<std::path::PathBuf>) -> Self {
        self.acceptor.file = file;
        self
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        let connections =
            Connections::new(Limits { identified: limits::SERVER_CONNECTIONS, ..Limits::FEW_CLIENTS });
        let tracker = TaskTracker::new();
        while let Some(accepted) = shutdown.run_until_cancelled(connections.accept(&self.listener)).await {
            let served =
                serve(accepted, self.acceptor.current().await, self.context.clone(), self.restrictions);
            tracker.spawn(shutdown.clone().run_until_cancelled_owned(served));
        }
        tracker.close();
        tracker.wait().await;
    }
}

async fn serve(
    accepted: Accepted,
    acceptor: tokio_rustls::TlsAcceptor,
    context: Arc<Context>,
    restrictions: Restrictions,
) {
    let Accepted { stream, address, peer: connection } = accepted;
    let stream = match acceptor.accept(stream).await {
        Ok(stream) => stream,
        Err(error) => return log_failed_handshake(address, &error),
    };
    let peer =
        stream.get_ref().1.peer_certificates().and_then(|chain| auth::User::from_certificate(chain.first()?));
    if let Some(user) = &peer {
        connection.identify(&user.name);
    }
    let peer = Arc::new(peer);
    let service = hyper::service::service_fn(move |request| {
        connection.heard();
        let (context, peer, head) = (context.clone(), peer.clone(), Head::of(&request));
        async move {
            let response = route::answer_within(restrictions, context, peer.as_ref().as_ref(), request).await;
            Ok::<_, std::convert::Infallible>(head.trim(response))
        }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(hyper_util::rt::TokioTimer::new()).header_read_timeout(limits::SERVER_HANDSHAKE);
    builder.http2().max_pending_accept_reset_streams(balsa_base::http_server::MAX_CANCELLED_STREAMS);
    if let Err(error) = builder.serve_connection_with_upgrades(TokioIo::new(stream), service).await {
        debug!(%error, "connection");
    }
}
