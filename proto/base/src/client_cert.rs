//! Verifies a client's certificate as Go servers do: by webpki, except for the certificates that `lenient_cert` checks.
//!
//! Revocation lists apply to both.

use std::io;
use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, SubjectPublicKeyInfoDer, TrustAnchor, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    CertRevocationListError, CertificateError, DigitallySignedStruct, DistinguishedName, Error,
    RootCertStore, SignatureScheme,
};
use x509_parser::prelude::{CertificateRevocationList, FromDer, X509Certificate};

use crate::lenient_cert::{Key, Leaf, Purpose, Signed};

/// Who vouches for clients, and whether a client must show a certificate at all.
#[derive(Debug)]
pub struct Authority {
    pub roots: Arc<RootCertStore>,
    pub provider: Arc<CryptoProvider>,
    pub is_mandatory: bool,
}

impl Authority {
    /// Refuses the certificates that `revocations` name; those of authorities without a list count.
    pub fn verifier(
        &self,
        revocations: Vec<CertificateRevocationListDer<'static>>,
    ) -> Result<ClientVerifier, VerifierBuilderError> {
        let (roots, provider) = (self.roots.clone(), self.provider.clone());
        let builder = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider);
        let builder = if self.is_mandatory { builder } else { builder.allow_unauthenticated() };
        let builder = match revocations.is_empty() {
            true => builder,
            false => builder
                .with_crls(revocations.clone())
                .only_check_end_entity_revocation()
                .allow_unknown_revocation_status(),
        };
        let algorithms = self.provider.signature_verification_algorithms;
        Ok(ClientVerifier { webpki: builder.build()?, roots, revocations, algorithms })
    }
}

/// Made by [`Authority::verifier`].
#[derive(Debug)]
pub struct ClientVerifier {
    webpki: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
    revocations: Vec<CertificateRevocationListDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientVerifier {
    /// Lists of other authorities say nothing. One that only claims to be of this authority is an error, as with webpki.
    fn refuse_revoked(&self, leaf: &X509Certificate<'_>, authority: &TrustAnchor<'_>) -> Result<(), Error> {
        for der in &self.revocations {
            let (_, list) = CertificateRevocationList::from_der(der)
                .map_err(|_| Error::InvalidCertRevocationList(CertRevocationListError::ParseError))?;
            if list.issuer().as_raw() != leaf.issuer().as_raw() {
                continue;
            }
            if !Signed::read(der).is_some_and(|signed| signed.is_signed_by(authority, &self.algorithms)) {
                return Err(Error::InvalidCertRevocationList(CertRevocationListError::BadSignature));
            }
            if list
                .iter_revoked_certificates()
                .any(|revoked| *revoked.serial() == leaf.tbs_certificate.serial)
            {
                return Err(CertificateError::Revoked.into());
            }
        }
        Ok(())
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn offer_client_auth(&self) -> bool {
        self.webpki.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.webpki.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.webpki.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let Some(leaf) = Leaf::read(end_entity).filter(|leaf| leaf.is_beyond_webpki(&self.roots)) else {
            return self.webpki.verify_client_cert(end_entity, intermediates, now);
        };
        let root = leaf.verify(&self.roots, &self.algorithms, Purpose::Client, now)?;
        self.refuse_revoked(&leaf.parsed, root).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}

/// Tells why a server has ended a handshake. Clients that only try whether the port is open, or go away, are no news.
pub fn log_failed_handshake(client: impl std::fmt::Display, error: &io::Error) {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    if matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) {
        tracing::debug!(%client, %error, "a client left during the TLS handshake");
    } else {
        tracing::warn!(%client, %error, "a TLS handshake failed");
    }
}

/// As `rustls::crypto::verify_tls12_signature`, for certificates of version 1 as well.
pub fn verify_tls12_signature(
    message: &[u8],
    cert: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let Some(leaf) = version_1(cert) else {
        return crypto::verify_tls12_signature(message, cert, signed, algorithms);
    };
    let key = Key::read(leaf.public_key().raw).ok_or(CertificateError::BadEncoding)?;
    let known = algorithms.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
    let mut fitting = known
        .into_iter()
        .flat_map(|(_, algorithms)| algorithms.iter())
        .filter(|algorithm| algorithm.public_key_alg_id().as_ref() == key.algorithm);
    if fitting.any(|algorithm| algorithm.verify_signature(key.bits, message, signed.signature()).is_ok()) {
        return Ok(HandshakeSignatureValid::assertion());
    }
    Err(CertificateError::BadSignature.into())
}

/// As `rustls::crypto::verify_tls13_signature`, for certificates of version 1 as well.
pub fn verify_tls13_signature(
    message: &[u8],
    cert: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    match version_1(cert) {
        None => crypto::verify_tls13_signature(message, cert, signed, algorithms),
        Some(leaf) => {
            let key = SubjectPublicKeyInfoDer::from(leaf.public_key().raw);
            crypto::verify_tls13_signature_with_raw_key(message, &key, signed, algorithms)
        }
    }
}

/// The certificate, if it is one that webpki cannot read for its version alone.
fn version_1<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    Leaf::read(der).filter(Leaf::is_version_1).map(|leaf| leaf.parsed)
}

#[cfg(test)]
mod client_cert_test;
