//! Verifies a server's certificate as Go clients do: by webpki, except for the certificates that `lenient_cert` checks.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::lenient_cert::{Leaf, Purpose};

/// The result goes to `dangerous().with_custom_certificate_verifier`. Without roots it refuses every server.
pub fn verifier(roots: RootCertStore) -> Arc<dyn ServerCertVerifier> {
    Arc::new(Verifier { roots, algorithms: aws_lc_rs::default_provider().signature_verification_algorithms })
}

/// The certificates of a PEM bundle. Those that cannot be parsed are skipped, as in Go.
pub fn roots(bundle: &[u8]) -> Result<RootCertStore, pem::Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(bundle).collect::<Result<Vec<_>, _>>()?);
    Ok(roots)
}

#[derive(Debug)]
struct Verifier {
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // Version 1 fails here. It has no alternative names, so Go refuses it too.
        let parsed = ParsedCertificate::try_from(shown)?;
        match Leaf::read(shown).filter(|leaf| leaf.is_beyond_webpki(&self.roots)) {
            Some(leaf) => drop(leaf.verify(&self.roots, &self.algorithms, Purpose::Server, now)?),
            None => {
                let algorithms = self.algorithms.all;
                verify_server_cert_signed_by_trust_anchor(
                    &parsed,
                    &self.roots,
                    intermediates,
                    now,
                    algorithms,
                )?;
            }
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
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
        self.algorithms.supported_schemes()
    }
}
