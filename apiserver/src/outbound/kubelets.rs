//! The TLS settings and the preferred addresses for connections to kubelets.

use std::sync::Arc;

use balsa_base::certified_key::certified_key;
use balsa_base::reloading_cert::{CertError, ReloadingCert};
use balsa_base::{server_cert, tls_client};
use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, RootCertStore};

use crate::egress::{Dialer, Egress, Network};
use crate::pki::ServingFiles;

/// How we present ourselves to kubelets, and which of a node's addresses we use.
#[derive(Clone)]
pub struct Kubelets {
    pub(crate) tls: Arc<ClientConfig>,
    /// It also reaches pods and Services.
    pub(crate) dialer: Dialer,
    preferred_addresses: Arc<[String]>,
}

#[derive(Debug, thiserror::Error)]
pub enum KubeletsError {
    #[error("the kubelet certificate authority cannot be read")]
    Authority(#[source] rustls::pki_types::pem::Error),
    #[error("the kubelet certificate authority is no certificate")]
    Root(#[source] rustls::Error),
    #[error("the kubelet client certificate or key cannot be read")]
    Client(#[source] rustls::pki_types::pem::Error),
    #[error("the kubelet client certificate and key do not go together")]
    Pair(#[source] rustls::Error),
    #[error("the kubelet client certificate cannot be used")]
    Files(#[from] CertError),
}

impl Kubelets {
    pub(crate) fn of(
        ca_pem: &[u8],
        client_pem: Option<(&[u8], &[u8])>,
        preferred_addresses: Vec<String>,
        egress: &Egress,
    ) -> Result<Kubelets, KubeletsError> {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(ca_pem) {
            roots.add(certificate.map_err(KubeletsError::Authority)?).map_err(KubeletsError::Root)?;
        }
        let mut tls = tls_client::anonymous(server_cert::verifier(roots));
        if let Some((cert, key)) = client_pem {
            let chain = CertificateDer::pem_slice_iter(cert).collect::<Result<Vec<_>, _>>();
            let key = PrivateKeyDer::from_pem_slice(key).map_err(KubeletsError::Client)?;
            let chain = chain.map_err(KubeletsError::Client)?;
            let pair = certified_key(chain, key).map_err(KubeletsError::Pair)?;
            tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(pair));
        }
        Ok(Kubelets {
            tls: Arc::new(tls),
            dialer: egress.dialer(Network::Cluster),
            preferred_addresses: preferred_addresses.into(),
        })
    }

    /// Shows the certificate that the files hold at each handshake.
    pub fn showing(mut self, files: ServingFiles) -> Result<Kubelets, KubeletsError> {
        let tls = Arc::make_mut(&mut self.tls);
        let shown = ReloadingCert::open(files.certificate, files.key, tls.crypto_provider().clone())?;
        tls.client_auth_cert_resolver = Arc::new(shown);
        // A resumed session would go on with the previous certificate.
        tls.resumption = Resumption::disabled();
        Ok(self)
    }

    pub fn preferred_addresses(&self) -> &[String] {
        &self.preferred_addresses
    }
}
