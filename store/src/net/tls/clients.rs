//! Which of the clients that the CA vouches for may come in: by common name or by the names of the certificate.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use x509_parser::prelude::{FromDer, X509Certificate};

#[derive(Debug)]
pub struct NamedClients {
    inner: Arc<dyn ClientCertVerifier>,
    common_names: Vec<String>,
    hostnames: Vec<String>,
}

impl NamedClients {
    /// Without names, every client that `inner` accepts is let in.
    pub fn wrap(
        inner: Arc<dyn ClientCertVerifier>,
        common_names: &[String],
        hostnames: &[String],
    ) -> Arc<dyn ClientCertVerifier> {
        if common_names.is_empty() && hostnames.is_empty() {
            return inner;
        }
        Arc::new(NamedClients { inner, common_names: common_names.to_vec(), hostnames: hostnames.to_vec() })
    }

    fn is_named(&self, certificate: &CertificateDer<'_>) -> bool {
        self.has_hostname(certificate) || self.has_common_name(certificate)
    }

    /// Certificates of version 1 name no hosts, and cannot be parsed here.
    fn has_hostname(&self, certificate: &CertificateDer<'_>) -> bool {
        let Ok(parsed) = ParsedCertificate::try_from(certificate) else { return false };
        let mut names = self.hostnames.iter().filter_map(|name| ServerName::try_from(name.as_str()).ok());
        names.any(|name| verify_server_name(&parsed, &name).is_ok())
    }

    fn has_common_name(&self, certificate: &CertificateDer<'_>) -> bool {
        let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return false };
        let mut names = certificate.subject().iter_common_name();
        names.any(|name| {
            name.as_str().is_ok_and(|name| self.common_names.iter().any(|allowed| allowed == name))
        })
    }
}

impl ClientCertVerifier for NamedClients {
    fn offer_client_auth(&self) -> bool {
        self.inner.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.inner.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.inner.verify_client_cert(end_entity, intermediates, now)?;
        if self.is_named(end_entity) {
            return Ok(verified);
        }
        Err(CertificateError::ApplicationVerificationFailure.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, cert, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, cert, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}
