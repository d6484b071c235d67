//! TLS of the secure port.

use std::sync::Arc;

use balsa_base::reloading_cert::ReloadingCert;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::ResolvesServerCert;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ConfigBuilder, ServerConfig, WantsVerifier};
use tokio_rustls::TlsAcceptor;

use super::flags::SecurityFlags;
use super::trust::Trust;
use crate::error::Error;

pub struct Tls {
    builder: ConfigBuilder<ServerConfig, WantsVerifier>,
    certificates: Arc<dyn ResolvesServerCert>,
}

impl Tls {
    pub fn new(flags: &SecurityFlags) -> Result<Self, Error> {
        let serving = &flags.serving;
        let provider = serving
            .provider()
            .map_err(|error| Error::flag("tls-cipher-suites or --tls-curve-preferences", error))?;
        let certificates = match (flags.tls_cert_file.as_str(), flags.tls_private_key_file.as_str()) {
            ("", "") if serving.tls_sni_cert_key.is_empty() => self_signed(&provider)?,
            ("", _) | (_, "") => {
                return Err(Error::flag(
                    "tls-cert-file",
                    "give it and --tls-private-key-file, or no certificate flag at all",
                ));
            }
            (cert, key) => ReloadingCert::open(cert.into(), key.into(), provider.clone())
                .and_then(|usual| serving.certificates(usual, &provider))
                .map_err(|source| Error::ServingCertificate { source })?,
        };
        let builder =
            ServerConfig::builder_with_provider(provider).with_protocol_versions(serving.choice().versions());
        Ok(Self { builder: builder.map_err(|source| Error::Tls { source })?, certificates })
    }

    pub fn acceptor(&self, trust: &Trust) -> TlsAcceptor {
        let builder = match trust.handshake_verifier() {
            Some(verifier) => self.builder.clone().with_client_cert_verifier(Arc::new(verifier)),
            None => self.builder.clone().with_no_client_auth(),
        };
        let mut config = builder.with_cert_resolver(self.certificates.clone());
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        TlsAcceptor::from(Arc::new(config))
    }
}

fn self_signed(provider: &CryptoProvider) -> Result<Arc<dyn ResolvesServerCert>, Error> {
    let names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
    let made =
        rcgen::generate_simple_self_signed(names).map_err(|source| Error::OwnCertificate { source })?;
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let pair = CertifiedKey::from_der(vec![made.cert.der().clone()], key, provider);
    Ok(Arc::new(SingleCertAndKey::from(pair.map_err(|source| Error::Tls { source })?)))
}
