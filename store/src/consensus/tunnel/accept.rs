//! The service of the peer port that takes another member's offer of a tunnel.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use http::{HeaderValue, Request, Response, Uri, header};
use hyper_util::rt::TokioIo;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

use super::{CONTENT_TYPE, SERVICE, Tunnel, reader, writer};
use crate::consensus::{MemberView, Routes, peer_traffic};
use crate::error::Error;
use crate::net::listen::Duplex;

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
        let (caller, members) =
            (peer_traffic::caller(request.headers()), self.routes.members.borrow().clone());
        ready(Ok(match members.iter().find(|member| Some(member.id) == caller) {
            Some(member) => self.accept(member, request.into_body()),
            None => Status::from(Error::MemberNotFound).into_http(),
        }))
    }
}

impl TunnelService {
    /// No byte is sent until the first call takes the tunnel.
    fn accept(&self, member: &MemberView, incoming: Body) -> Response<Body> {
        let closed = self.shutdown.child_token();
        let (writer, outgoing) = writer(&closed);
        let (id, peers) = (member.id, &self.routes.peers);
        let stream = Box::new(tokio::io::join(reader(incoming), writer));
        let mut handshake = Some(peers.secure(id, &member.node, stream));
        let connect = tower::service_fn(move |_: Uri| connect(id, handshake.take()));
        let channel = peers.tunnel_endpoint().connect_with_connector_lazy(connect);
        peers.tunnels().insert(id, Tunnel { channel, closed });
        let mut response = Response::new(outgoing);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(CONTENT_TYPE));
        response
    }
}

type Handshake = BoxFuture<'static, io::Result<Box<dyn Duplex>>>;

/// A tunnel carries one connection. The error of any later attempt tells the caller that nothing was sent.
fn connect(
    member: u64,
    handshake: Option<Handshake>,
) -> BoxFuture<'static, io::Result<TokioIo<Box<dyn Duplex>>>> {
    async move {
        let stream = handshake.ok_or(io::ErrorKind::ConnectionRefused)?.await?;
        tracing::warn!(
            member = format!("{member:x}"),
            "the member's peer port cannot be reached: requests go through its own connection instead"
        );
        Ok(TokioIo::new(stream))
    }
    .boxed()
}
