//! A client that keeps its connections.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full, Limited};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};

use crate::egress::{Dialer, Egress, Network};
use crate::limits;

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the certificate authority is not readable PEM")]
    Pem(#[from] rustls::pki_types::pem::Error),
    #[error("the certificate authority has no usable certificate")]
    Root(#[from] rustls::Error),
    #[error("the certificate authority holds no certificate")]
    Empty,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schemes {
    Https,
    HttpToo,
}

/// Cheap to clone.
#[derive(Clone)]
pub struct HttpsClient {
    client: Client<HttpsConnector<Dialer>, Full<Bytes>>,
}

impl HttpsClient {
    /// Builds a client that uses no egress proxy.
    #[doc(hidden)]
    pub fn direct(schemes: Schemes, tls: ClientConfig) -> HttpsClient {
        Self::through(Egress::default().dialer(Network::Direct), schemes, tls, None)
    }

    /// `server_name` is the one that certificates must have, if it is not the host of the URL.
    pub(crate) fn through(
        dialer: Dialer,
        schemes: Schemes,
        tls: ClientConfig,
        server_name: Option<ServerName<'static>>,
    ) -> HttpsClient {
        let builder = HttpsConnectorBuilder::new().with_tls_config(tls);
        let mut builder = match schemes {
            Schemes::Https => builder.https_only(),
            Schemes::HttpToo => builder.https_or_http(),
        };
        if let Some(name) = server_name {
            builder = builder.with_server_name_resolver(FixedServerNameResolver::new(name));
        }
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_max_idle_per_host(limits::REMOTE_IDLE_CONNECTIONS)
            .build(builder.enable_http1().wrap_connector(dialer));
        HttpsClient { client }
    }

    /// The whole answer, of at most `most_bytes`. The error is the innermost cause: the outer ones only say that a call failed.
    pub async fn ask(
        &self,
        request: Request<Full<Bytes>>,
        most_bytes: usize,
    ) -> Result<Response<Bytes>, Box<dyn std::error::Error + Send + Sync>> {
        let (parts, body) = self.client.request(request).await?.into_parts();
        let body = Limited::new(body, most_bytes).collect().await?.to_bytes();
        Ok(Response::from_parts(parts, body))
    }
}

/// The certificates of a PEM bundle; those that the machine trusts if there is none.
pub fn roots(ca_pem: Option<&[u8]>) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    let Some(pem) = ca_pem else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        return Ok(roots);
    };
    for certificate in CertificateDer::pem_slice_iter(pem) {
        roots.add(certificate?)?;
    }
    if roots.is_empty() { Err(TlsError::Empty) } else { Ok(roots) }
}
