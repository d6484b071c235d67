//! Pairs a certificate with its key. Unlike rustls's own function, this takes certificates of X.509 version 1 too.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, Error, InconsistentKeys};

/// Fails if the first certificate is unreadable or belongs to another key.
pub fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, Error> {
    certified_key_of(chain, key, &aws_lc_rs::default_provider())
}

pub(crate) fn certified_key_of(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, Error> {
    let key = provider.key_provider.load_private_key(key)?;
    let leaf = chain.first().ok_or(Error::NoCertificatesPresented)?;
    let (_, leaf) = x509_parser::parse_x509_certificate(leaf).map_err(|_| CertificateError::BadEncoding)?;
    if key.public_key().is_some_and(|public| public.as_ref() != leaf.public_key().raw) {
        return Err(InconsistentKeys::KeyMismatch.into());
    }
    Ok(CertifiedKey::new(chain, key))
}

/// The same from PEM, in the form that `with_client_cert_resolver` takes.
pub fn client_identity(chain_pem: &[u8], key_pem: &[u8]) -> Result<Arc<SingleCertAndKey>, Error> {
    let chain = CertificateDer::pem_slice_iter(chain_pem).collect::<Result<_, _>>();
    let chain = chain.map_err(|error| Error::General(format!("the certificate is not PEM: {error}")))?;
    let key = PrivateKeyDer::from_pem_slice(key_pem)
        .map_err(|error| Error::General(format!("the private key is not PEM: {error}")))?;
    Ok(Arc::new(certified_key(chain, key)?.into()))
}
