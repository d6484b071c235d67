//! Opens the server's outgoing connections, directly or through the proxies of an EgressSelectorConfiguration.

mod file;
mod konnectivity;
mod proxy;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use http::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use self::proxy::Proxy;
use crate::limits;

/// `None` stands for the protocol `Direct`.
type Routes = BTreeMap<Network, Option<Arc<Proxy>>>;

/// The routes of one server. By default, all connections are direct.
#[derive(Clone, Default)]
pub struct Egress(Routes);

/// Opens connections to one network.
#[derive(Clone)]
pub struct Dialer(Option<Arc<Proxy>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Network {
    /// Never goes through a proxy.
    Direct,
    /// Webhooks with a URL, other API servers and the trace collector.
    ControlPlane,
    /// Nodes, pods and Services.
    Cluster,
}

pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

pub type Stream = Box<dyn Io>;

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl Egress {
    pub fn parse(configuration: &str) -> Result<Egress, String> {
        file::parse(configuration).map(Egress)
    }

    pub fn is_configured(&self, network: Network) -> bool {
        self.0.contains_key(&network)
    }

    pub fn dialer(&self, network: Network) -> Dialer {
        Dialer(self.0.get(&network).cloned().flatten())
    }
}

impl Network {
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "controlplane" => Some(Self::ControlPlane),
            "cluster" => Some(Self::Cluster),
            _ => None,
        }
    }
}

impl Dialer {
    /// The caller sets the deadline.
    pub async fn dial(&self, host: &str, port: u16) -> io::Result<Stream> {
        if let Some(proxy) = &self.0 {
            return Box::pin(proxy.dial(host, port)).await;
        }
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }
}

fn host_and_port(url: &Uri) -> (&str, u16) {
    let usual = if url.scheme_str() == Some("http") { 80 } else { 443 };
    (url.host().unwrap_or_default().trim_matches(['[', ']']), url.port_u16().unwrap_or(usual))
}

/// The connector for hyper's and tonic's clients.
impl tower::Service<Uri> for Dialer {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        if let Some(proxy) = self.0.clone() {
            return Box::pin(async move {
                let (host, port) = host_and_port(&url);
                tokio::time::timeout(limits::UPSTREAM_CONNECT_TIMEOUT, proxy.dial(host, port))
                    .await?
                    .map(TokioIo::new)
            });
        }
        // Unlike `dial`, this tries both address families at once.
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(limits::UPSTREAM_CONNECT_TIMEOUT));
        Box::pin(async move {
            let stream = tcp.call(url).await.map_err(io::Error::other)?.into_inner();
            Ok(TokioIo::new(Box::new(stream) as Stream))
        })
    }
}

#[cfg(test)]
mod egress_test;
