//! Client certificates: common name → user, organizations → groups, Kubernetes' uid attribute → uid.
//!
//! TLS only *asks* for a certificate ([`request_client_certificate`]): the handshake proves that the peer holds
//! the key, and the chain is checked here, so that a certificate of a foreign CA gets a 401 Status over a working
//! connection instead of a broken one, as from a stock server.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use balsa_base::client_cert::{Authority, ClientVerifier, verify_tls12_signature, verify_tls13_signature};
use balsa_base::reloading_cert::not_after;
use parking_lot::Mutex;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use sha2::{Digest, Sha256};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::{CREDENTIAL_ID, add_authenticated};
use crate::request::User;

/// Verified certificates kept, so that a request costs one hash and not two signature checks.
/// Each connection may have its own, as those of nodes do.
const CACHE_ENTRIES: usize = balsa_base::listener::Limits::MANY_CLIENTS.identified;
/// A longer list is left out of the handshake, which means any CA. Java refuses handshake messages above 32 KiB.
const CA_NAMES_BYTES: usize = 16 << 10;
/// How long a verified chain is trusted without a second look at its dates.
const CACHE_LIFETIME: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub enum CaError {
    #[error("the client CA file holds no readable certificate")]
    NoCertificate,
    #[error("the client CA file cannot be used")]
    Unusable(#[source] Box<dyn std::error::Error + Send + Sync>),
}

pub struct CertificateVerifier {
    chain: ClientVerifier,
    verified: Mutex<HashMap<[u8; 32], (User, SystemTime)>>,
}

impl CertificateVerifier {
    pub fn new(ca_pem: &str) -> Result<Self, CaError> {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(ca_pem.as_bytes()) {
            let certificate = certificate.map_err(|_| CaError::NoCertificate)?;
            roots.add(certificate).map_err(|error| CaError::Unusable(error.into()))?;
        }
        if roots.is_empty() {
            return Err(CaError::NoCertificate);
        }
        let provider = Arc::new(aws_lc_rs::default_provider());
        let authority = Authority { roots: Arc::new(roots), provider, is_mandatory: true };
        let chain = authority.verifier(Vec::new()).map_err(|error| CaError::Unusable(error.into()))?;
        Ok(Self { chain, verified: Mutex::new(HashMap::new()) })
    }

    /// None: no certificate, or one that does not lead to our CAs for client use.
    pub fn user_of(&self, peer: &[CertificateDer<'static>]) -> Option<User> {
        let (leaf, intermediates) = peer.split_first()?;
        let digest: [u8; 32] = Sha256::digest(leaf).into();
        let now = SystemTime::now();
        if let Some((user, until)) = self.verified.lock().get(&digest)
            && now < *until
        {
            return Some(user.clone());
        }
        let unix = UnixTime::since_unix_epoch(now.duration_since(SystemTime::UNIX_EPOCH).ok()?);
        if let Err(error) = self.chain.verify_client_cert(leaf, intermediates, unix) {
            tracing::warn!(subject = subject_of(leaf), %error, "a client certificate is refused");
            return None;
        }
        let user = subject_user(leaf, &digest)?;
        let expiry = not_after(leaf)?;
        crate::metrics::process_wide::certificate_verified(expiry.duration_since(now).unwrap_or_default());
        self.remember(digest, &user, expiry.min(now + CACHE_LIFETIME));
        Some(user)
    }

    fn remember(&self, digest: [u8; 32], user: &User, until: SystemTime) {
        let mut verified = self.verified.lock();
        if verified.len() >= CACHE_ENTRIES {
            verified.clear();
        }
        verified.insert(digest, (user.clone(), until));
    }
}

/// For people who look for the reason of a 401.
fn subject_of(leaf: &CertificateDer<'_>) -> String {
    X509Certificate::from_der(leaf)
        .map_or_else(|_| "unreadable".to_owned(), |(_, cert)| cert.subject().to_string())
}

fn subject_user(leaf: &CertificateDer<'_>, digest: &[u8; 32]) -> Option<User> {
    let (_, certificate) = X509Certificate::from_der(leaf).ok()?;
    let subject = certificate.subject();
    let name = subject.iter_common_name().next()?.as_str().ok()?.to_owned();
    if name.is_empty() {
        return None;
    }
    let mut groups: Vec<String> =
        subject.iter_organization().filter_map(|part| part.as_str().ok()).map(str::to_owned).collect();
    add_authenticated(&mut groups);
    let hex: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    let extra = BTreeMap::from([(CREDENTIAL_ID.to_owned(), vec![format!("X509SHA256={hex}")])]);
    Some(User { name, uid: crate::pki::uid_in(subject)?, groups, extra })
}

/// A TLS verifier that asks for a client certificate and takes any whose key the peer holds.
/// Whoever uses it must give the peer's chain to the authenticator.
pub fn request_client_certificate() -> Arc<dyn ClientCertVerifier> {
    request_with_names(Arc::default())
}

pub(crate) fn request_with_names(names: Arc<CaNames>) -> Arc<dyn ClientCertVerifier> {
    Arc::new(RequestClientCertificate { provider: Arc::new(aws_lc_rs::default_provider()), names })
}

/// The CAs that a handshake names, so that a client with several certificates can choose, and a browser need not ask.
#[derive(Debug, Default)]
pub(crate) struct CaNames(Mutex<&'static [DistinguishedName]>);

impl CaNames {
    pub(super) fn set(&self, clients: &CertificateVerifier, proxies: Option<&CertificateVerifier>) {
        let mut names: Vec<_> = [clients]
            .into_iter()
            .chain(proxies)
            .flat_map(|it| it.chain.root_hint_subjects())
            .cloned()
            .collect();
        if names.iter().map(|name| name.as_ref().len()).sum::<usize>() > CA_NAMES_BYTES {
            names.clear();
        }
        let mut known = self.0.lock();
        if known.iter().map(AsRef::as_ref).ne(names.iter().map(AsRef::as_ref)) {
            // rustls borrows the list. It changes only when the operator adds or removes a CA.
            *known = names.leak();
        }
    }
}

#[derive(Debug)]
struct RequestClientCertificate {
    provider: Arc<CryptoProvider>,
    names: Arc<CaNames>,
}

impl ClientCertVerifier for RequestClientCertificate {
    fn offer_client_auth(&self) -> bool {
        true
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        *self.names.0.lock()
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
