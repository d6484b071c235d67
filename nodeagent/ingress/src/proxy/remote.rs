//! Sends a request to a host outside the cluster, for an `auth-url` that `--auth-url-hosts` permits.
//!
//! The name is resolved once, and only the addresses that pass the check are dialled, so a name cannot change in between.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use balsa_base::{http_client, task};
use http::{Request, Response};
use hyper::body::Incoming;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio::sync::{OnceCell, Semaphore};
use tokio_rustls::TlsConnector;

use super::body::{Body, BoxError};
use crate::auth_url::RemoteHost;
use crate::limits::{CONNECT_ATTEMPTS, CONNECT_TIMEOUT, LOOKUPS_AT_ONCE};
use crate::world::is_local;

pub struct Remote {
    lookups: Arc<Semaphore>,
    /// Trusts the machine's root certificates, which are read at the first use.
    tls: OnceCell<TlsConnector>,
}

impl Remote {
    pub fn new() -> Self {
        Self { lookups: Arc::new(Semaphore::new(LOOKUPS_AT_ONCE)), tls: OnceCell::new() }
    }

    pub async fn send(
        &self,
        remote: &RemoteHost,
        request: Request<Body>,
    ) -> Result<Response<Incoming>, BoxError> {
        let permit = self.lookups.clone().acquire_owned().await?;
        let address = (name(remote), remote.port);
        // The thread keeps the permit, since it goes on when the client hangs up.
        let found = task::spawn_blocking(move || {
            let _permit = permit;
            address.to_socket_addrs()
        });
        let addresses = permitted(found.await??);
        self.send_to(&addresses, remote, request).await
    }

    async fn send_to(
        &self,
        addresses: &[SocketAddr],
        remote: &RemoteHost,
        request: Request<Body>,
    ) -> Result<Response<Incoming>, BoxError> {
        let stream = connect(addresses).await?;
        let mut sender = if remote.is_tls {
            let tls = self.tls.get_or_try_init(|| task::spawn_blocking(verifying_connector)).await?;
            http_client::handshake(tls.connect(name(remote).try_into()?, stream).await?).await?
        } else {
            http_client::handshake(stream).await?
        };
        Ok(sender.send_request(request).await?)
    }
}

fn name(remote: &RemoteHost) -> String {
    remote.host.trim_matches(['[', ']']).to_owned()
}

/// Leaves out the addresses that only this machine can reach, such as those of a cloud's metadata service.
fn permitted(found: impl Iterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let is_permitted = |ip: IpAddr| !is_local(ip) && !ip.to_canonical().is_multicast();
    found.filter(|address| is_permitted(address.ip())).take(CONNECT_ATTEMPTS).collect()
}

async fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut failure = io::Error::other("the host has only loopback or link-local addresses");
    for address in addresses {
        match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            Ok(Err(error)) => failure = error,
            Err(late) => failure = late.into(),
        }
    }
    Err(failure)
}

fn verifying_connector() -> TlsConnector {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the default provider has the default versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxy::traffic_test::Site;

    #[test]
    fn local_addresses_are_left_out() {
        let refused = "127.0.0.1 127.8.0.1 0.0.0.0 169.254.1.1 224.0.0.1 ::1 :: fe80::1 ff02::1 ::ffff:127.0.0.1 \
                       ::ffff:169.254.1.1";
        let parse = |list: &str| {
            list.split(' ').map(|ip| SocketAddr::new(ip.parse().unwrap(), 80)).collect::<Vec<_>>()
        };
        let others = parse("192.0.2.1 10.0.0.1 2001:db8::1");
        assert_eq!(permitted(parse(refused).into_iter().chain(others.clone())), others);
    }

    #[tokio::test]
    async fn a_host_answers_unless_its_certificate_is_unknown() {
        let site = Site::start("").await;
        let ask = async |address: SocketAddr, is_tls: bool| {
            let remote = RemoteHost { host: "ingress.invalid".to_owned(), port: address.port(), is_tls };
            let request = Request::get("/").header("host", "ingress.invalid").body(Body::default()).unwrap();
            Remote::new().send_to(&[address], &remote, request).await
        };
        assert_eq!(ask(site.live, false).await.unwrap().status(), 200);
        let error = ask(site.secure, true).await.unwrap_err().to_string();
        assert!(error.contains("UnknownIssuer"), "{error}");
    }
}
