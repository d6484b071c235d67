//! The service of the peer port that takes another member's offer of a tunnel.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io;
use std::task::{Context, Poll};

use http::{HeaderValue, Request, Response, Uri, header};
use hyper_util::rt::TokioIo;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

use super::{CONTENT_TYPE, SERVICE, Tunnel, reader, writer};
use crate::consensus::{Routes, peer_traffic};
use crate::error::Error;

/// Must be served behind the check of the caller's stamp.
#[derive(Clone)]
pub struct TunnelService {
    pub routes: Routes,
    /// Closes all tunnels.
    pub shutdown: CancellationToken,
}

impl NamedService for TunnelService {
    const NAME: &'static str = SERVICE;
}

impl Service<Request<Body>> for TunnelService {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let is_member = |id: &u64| self.routes.members.borrow().iter().any(|member| member.id == *id);
        ready(Ok(match peer_traffic::caller(request.headers()).filter(is_member) {
            Some(member) => self.accept(member, request.into_body()),
            None => Status::from(Error::MemberNotFound).into_http(),
        }))
    }
}

impl TunnelService {
    /// No byte is sent until the first call takes the tunnel.
    fn accept(&self, member: u64, incoming: Body) -> Response<Body> {
        let closed = self.shutdown.child_token();
        let (writer, outgoing) = writer(&closed);
        let mut stream = Some(tokio::io::join(reader(incoming), writer));
        let connect = tower::service_fn(move |_: Uri| {
            let stream = stream.take().map(TokioIo::new);
            if stream.is_some() {
                tracing::warn!(
                    member = format!("{member:x}"),
                    "the member's peer port cannot be reached: requests go through its own connection instead"
                );
            }
            // A tunnel carries one connection. This error tells the caller that nothing was sent.
            ready(stream.ok_or(io::Error::from(io::ErrorKind::ConnectionRefused)))
        });
        let peers = &self.routes.peers;
        let channel = peers.tunnel_endpoint().connect_with_connector_lazy(connect);
        peers.tunnels().insert(member, Tunnel { channel, closed });
        let mut response = Response::new(outgoing);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(CONTENT_TYPE));
        response
    }
}
