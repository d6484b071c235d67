//! What a connection is made from: servers, TLS settings and token, kept equal to the kubeconfig.

use std::sync::Arc;
use std::time::SystemTime;

use http::{HeaderValue, Uri};
use parking_lot::Mutex;
use rustls::client::Resumption;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::config::{ClientConfig, Credential, Stamps};
use crate::error::Error;
use balsa_base::reloading_cert::not_after;
use balsa_base::server_cert;
use balsa_base::tls_client;
use balsa_base::unverified::AnyServer;

/// A configuration that was found usable.
pub struct Access {
    pub config: ClientConfig,
    /// In order of preference; never empty.
    pub servers: Vec<Uri>,
    pub tls: Arc<rustls::ClientConfig>,
    pub authorization: Option<HeaderValue>,
    pub user_agent: HeaderValue,
    /// The end of the client certificate.
    pub not_after: Option<SystemTime>,
}

/// Follows the files of a configuration. While they are unusable, as between the writes of a pair, the old values stay.
pub struct FollowedAccess {
    given: ClientConfig,
    current: Mutex<(Stamps, Arc<Access>)>,
}

impl FollowedAccess {
    pub fn new(config: &ClientConfig) -> Result<Self, Error> {
        let current = Mutex::new((config.stamps(), Arc::new(Access::new(config.clone())?)));
        Ok(Self { given: config.clone(), current })
    }

    /// Costs one `stat` for each file unless one has changed.
    pub fn current(&self) -> Arc<Access> {
        let (stamps, access) = &mut *self.current.lock();
        if stamps.have_changed() {
            let read = self.given.read_again(stamps).map_err(|error| Error::Config(error.to_string()));
            match read.and_then(Access::new) {
                Ok(new) => *access = Arc::new(new),
                Err(error) => tracing::warn!(%error, "a changed kubeconfig is not usable yet"),
            }
        }
        access.clone()
    }
}

impl Access {
    fn new(config: ClientConfig) -> Result<Self, Error> {
        let (authorization, not_after) = match &config.credential {
            Credential::ClientCert { cert_pem, .. } => {
                (None, CertificateDer::from_pem_slice(cert_pem).ok().and_then(|cert| not_after(&cert)))
            }
            Credential::Token(token) => {
                let mut value = header("token", &format!("Bearer {token}"))?;
                value.set_sensitive(true);
                (Some(value), None)
            }
        };
        let tls = tls(&config).map_err(|error| {
            Error::Config(format!("the CA, certificate or key for {} is not usable: {error}", config.server))
        })?;
        Ok(Self {
            servers: config.servers().into_iter().map(url).collect::<Result<_, _>>()?,
            tls: Arc::new(tls),
            authorization,
            user_agent: header("user agent", &config.user_agent)?,
            not_after,
            config,
        })
    }

    /// Whether a connection to `server` that was made from `old` is still right.
    pub fn allows(&self, server: &Uri, old: &Access) -> bool {
        self.servers.contains(server)
            && self.config.credential == old.config.credential
            && self.config.ca_pem == old.config.ca_pem
    }
}

fn tls(config: &ClientConfig) -> Result<rustls::ClientConfig, Box<dyn std::error::Error>> {
    let identity = match &config.credential {
        Credential::ClientCert { cert_pem, key_pem } => Some((&cert_pem[..], &key_pem[..])),
        Credential::Token(_) => None,
    };
    let verifier = if config.skips_verification && config.ca_pem.is_empty() {
        Arc::new(AnyServer::new(&rustls::crypto::aws_lc_rs::default_provider()))
    } else {
        server_cert::verifier(server_cert::roots(&config.ca_pem)?)
    };
    let mut tls = tls_client::config(verifier, identity)?;
    tls.alpn_protocols = vec![b"h2".to_vec()];
    // A resumed session would go on with the server's previous certificate.
    tls.resumption = Resumption::disabled();
    Ok(tls)
}

fn url(server: &str) -> Result<Uri, Error> {
    let url = server.parse::<Uri>().ok().filter(|url| matches!(url.scheme_str(), Some("https" | "http")));
    url.ok_or_else(|| Error::Config(format!("the server {server:?} is not a URL like https://host:6443")))
}

fn header(what: &str, value: &str) -> Result<HeaderValue, Error> {
    HeaderValue::try_from(value)
        .map_err(|_| Error::Config(format!("the {what} has characters that a header cannot carry")))
}
