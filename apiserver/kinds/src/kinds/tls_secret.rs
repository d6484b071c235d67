//! The warning about a Secret of type `kubernetes.io/tls` whose certificate and key do not make a pair.

use balsa_base::certified_key::certified_key;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{Error, InconsistentKeys};

use super::cursor::Cursor;

pub(super) fn warn(secret: Cursor) {
    let [chain, key] = ["tls.crt", "tls.key"]
        .map(|name| STANDARD.decode(secret.at("data").text_of(name)).unwrap_or_default());
    if let Err(warning) = pair(&chain, &key) {
        secret.warn(warning);
    }
}

fn pair(chain: &[u8], key: &[u8]) -> Result<(), &'static str> {
    let leaf = CertificateDer::from_pem_slice(chain).map_err(|_| {
        if is_pem(chain) {
            "tls: failed to find \"CERTIFICATE\" PEM block in certificate input"
        } else {
            "tls: failed to find any PEM data in certificate input"
        }
    })?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| {
        if is_pem(key) {
            "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in key input"
        } else {
            "tls: failed to find any PEM data in key input"
        }
    })?;
    match certified_key(vec![leaf], key) {
        Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => {
            Err("tls: private key does not match public key")
        }
        Err(Error::InvalidCertificate(_)) => Err("x509: malformed certificate"),
        // A key that rustls cannot load, such as a short RSA key, may still work for the Secret's reader.
        Ok(_) | Err(_) => Ok(()),
    }
}

fn is_pem(text: &[u8]) -> bool {
    pem::parse(text).is_ok()
}
