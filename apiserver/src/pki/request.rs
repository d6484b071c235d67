//! A signing request for a key that stays on its machine.

use std::path::Path;

use rcgen::{CertificateParams, DnType, KeyPair};

use super::authority::{new_key, read_key};
use super::{PkiError, files};

/// Returns PKCS#10 in PEM, and makes the key if it is missing. The signer decides subject and names.
pub fn signing_request(key_path: &Path) -> Result<String, PkiError> {
    let subject = key_path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let key = match files::read_if_there(key_path)? {
        Some(pem) => read_key(key_path, &pem)?,
        None => {
            let key = new_key(&subject)?;
            files::write_private(key_path, &key.serialize_pem())?;
            key
        }
    };
    request_for(&key, subject)
}

/// Returns a new private key and a request for it, both in PEM. Nothing is written.
pub fn new_key_and_request(subject: &str) -> Result<(String, String), PkiError> {
    let key = new_key(subject)?;
    Ok((key.serialize_pem(), request_for(&key, subject.to_owned())?))
}

fn request_for(key: &KeyPair, subject: String) -> Result<String, PkiError> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, subject.as_str());
    let request = params.serialize_request(key).and_then(|request| request.pem());
    request.map_err(|source| PkiError::Issue { subject, source })
}
