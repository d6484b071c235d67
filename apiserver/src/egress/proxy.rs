//! Opens a tunnel through one proxy.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::http_client;
use http::header::HOST;
use http::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;

use super::{Stream, host_and_port, konnectivity};

pub enum Proxy {
    /// Konnectivity's protocol on a Unix socket. The others use HTTP CONNECT.
    Grpc(PathBuf),
    Unix(PathBuf),
    Tcp {
        url: Uri,
        tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
    },
}

impl Proxy {
    pub async fn dial(&self, host: &str, port: u16) -> io::Result<Stream> {
        let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        self.tunnel(&address).await.map_err(|error| io::Error::other(format!("egress proxy: {error}")))
    }

    async fn tunnel(&self, address: &str) -> io::Result<Stream> {
        let stream: Stream = match self {
            Self::Grpc(path) => return konnectivity::dial(UnixStream::connect(path).await?, address).await,
            Self::Unix(path) => Box::new(UnixStream::connect(path).await?),
            Self::Tcp { url, tls } => {
                let stream = TcpStream::connect(host_and_port(url)).await?;
                stream.set_nodelay(true)?;
                match tls.clone() {
                    Some((config, name)) => Box::new(TlsConnector::from(config).connect(name, stream).await?),
                    None => Box::new(stream),
                }
            }
        };
        let request =
            Request::connect(address).header(HOST, address).body(String::new()).map_err(io::Error::other)?;
        let mut sender = http_client::handshake(stream).await.map_err(io::Error::other)?;
        let response = sender.send_request(request).await.map_err(io::Error::other)?;
        if response.status() != StatusCode::OK {
            return Err(io::Error::other(format!("CONNECT {address}: {}", response.status())));
        }
        Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await.map_err(io::Error::other)?)))
    }
}
