//! Which of the clients that the CA vouches for may come in: those that are not revoked and have an allowed name.

use balsa_base::client_cert::{Authority, ClientVerifier};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::TlsError;
use super::revocation::UnrevokedClients;
use crate::config::PemFiles;

#[derive(Debug)]
pub struct AllowedClients {
    /// Knows no revocations.
    inner: ClientVerifier,
    /// Verifies certificates in place of `inner` if there is a revocation list.
    unrevoked: Option<UnrevokedClients>,
    common_names: Vec<String>,
    hostnames: Vec<String>,
}

impl AllowedClients {
    pub fn open(authority: Authority, files: &PemFiles) -> Result<Self, TlsError> {
        let inner = authority.verifier(Vec::new());
        Ok(AllowedClients {
            unrevoked: files.crl.clone().map(|list| UnrevokedClients::open(list, authority)).transpose()?,
            inner: inner?,
            common_names: files.allowed_cns.clone(),
            hostnames: files.allowed_hostnames.clone(),
        })
    }

    /// Without names, every name is allowed.
    fn is_named(&self, certificate: &CertificateDer<'_>) -> bool {
        let allows_all = self.common_names.is_empty() && self.hostnames.is_empty();
        allows_all || self.has_hostname(certificate) || self.has_common_name(certificate)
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

impl ClientCertVerifier for AllowedClients {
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
        let unrevoked = self.unrevoked.as_ref().map(UnrevokedClients::verifier);
        let verifier = unrevoked.as_deref().unwrap_or(&self.inner);
        let verified = verifier.verify_client_cert(end_entity, intermediates, now)?;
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
