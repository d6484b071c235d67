//! The agent's serving certificate and the CA of its clients.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_base::client_cert::Authority;
use balsa_base::reloading_cert::ReloadingCert;
use balsa_base::tls_choice::TlsChoice;
use rcgen::{CertificateParams, DnType, KeyPair, SanType};
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

pub use crate::compat::calls::server_config;

pub use crate::error::serve::TlsError as Error;

#[derive(Clone)]
pub struct Identity {
    /// Certificate and key, read again when they change.
    pub files: (PathBuf, PathBuf),
    /// Without it nobody is believed.
    pub client_ca_pem: Option<Vec<u8>>,
}

/// Reads the pair, or makes a self-signed one in `folder` as the stock kubelet does (`kubelet.crt`, `kubelet.key`). A key
/// that is there without its certificate gets a new one; it is never replaced.
pub fn self_signed(
    folder: &Path,
    node_name: &str,
    addresses: &[IpAddr],
) -> Result<(Vec<u8>, Vec<u8>), Error> {
    let (cert, key) = own_files(folder);
    let known = read_if_there(&key)?;
    if let (Some(cert_pem), Some(key_pem)) = (read_if_there(&cert)?, &known) {
        return Ok((cert_pem, key_pem.clone()));
    }
    let mut params = CertificateParams::new(vec![node_name.to_owned()]).map_err(Error::Generate)?;
    params.subject_alt_names.extend(addresses.iter().map(|address| SanType::IpAddress(*address)));
    params.distinguished_name.push(DnType::CommonName, format!("{node_name}@self"));
    let (pair, key_pem) = match known {
        Some(pem) => (pair_of(&key, &pem)?, pem),
        None => {
            let pair = KeyPair::generate().map_err(Error::Generate)?;
            let pem = pair.serialize_pem().into_bytes();
            write(folder, &key, &pem)?;
            (pair, pem)
        }
    };
    let cert_pem = params.self_signed(&pair).map_err(Error::Generate)?.pem().into_bytes();
    write(folder, &cert, &cert_pem)?;
    Ok((cert_pem, key_pem))
}

/// Where [`self_signed`] keeps certificate and key.
pub fn own_files(folder: &Path) -> (PathBuf, PathBuf) {
    (folder.join("kubelet.crt"), folder.join("kubelet.key"))
}

/// Writes certificate and key into `file`, unless it exists.
pub(crate) fn seed(file: &Path, (cert, key): (Vec<u8>, Vec<u8>)) -> Result<(), Error> {
    if read_if_there(file)?.is_some_and(|pem| !pem.is_empty()) {
        return Ok(());
    }
    write(file.parent().unwrap_or(file), file, &[cert, key].concat())
}

fn pair_of(path: &Path, pem: &[u8]) -> Result<KeyPair, Error> {
    let broken = || Error::Key { path: path.to_path_buf() };
    let key = PrivateKeyDer::from_pem_slice(pem).map_err(|_| broken())?;
    KeyPair::try_from(&key).map_err(|_| broken())
}

#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
fn read_if_there(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    match std::fs::read(path) {
        Ok(content) => Ok(Some(content)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(Error::Read { path: path.to_path_buf(), source }),
    }
}

#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
fn write(folder: &Path, path: &Path, content: &[u8]) -> Result<(), Error> {
    use std::io::Write;
    use std::os::unix::fs::OpenOptionsExt;
    let failed = |source| Error::Write { path: path.to_path_buf(), source };
    std::fs::create_dir_all(folder).map_err(failed)?;
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create(true).truncate(true).mode(0o600).open(path).map_err(failed)?;
    file.write_all(content).map_err(failed)
}

pub(crate) fn restricted_config(
    identity: &Identity,
    policy: &TlsChoice,
) -> Result<rustls::ServerConfig, Error> {
    let used = |error: &dyn std::fmt::Display| Error::Use(error.to_string());
    let provider = policy.provider().map_err(|error| used(&error))?;
    let builder = rustls::ServerConfig::builder_with_provider(provider.clone());
    let builder = builder.with_protocol_versions(policy.versions()).map_err(|error| used(&error))?;
    let (cert, key) = identity.files.clone();
    let shown = ReloadingCert::open(cert, key, provider.clone())?;
    let builder = match &identity.client_ca_pem {
        None => builder.with_no_client_auth(),
        Some(pem) => {
            let mut roots = RootCertStore::empty();
            for certificate in certificates("client CA", pem)? {
                roots.add(certificate).map_err(|error| used(&error))?;
            }
            // Who shows nothing gets 401 from us instead of a broken handshake, and may see /healthz.
            let authority = Authority { roots: Arc::new(roots), provider, is_mandatory: false };
            let verifier = authority.verifier(Vec::new()).map_err(|error| used(&error))?;
            builder.with_client_cert_verifier(Arc::new(verifier))
        }
    };
    let mut config = builder.with_cert_resolver(Arc::new(shown));
    // Upgrades (exec, port-forward) exist only in HTTP/1.1; a client that offers both must not choose h2.
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Error> {
    CertificateDer::pem_slice_iter(pem)
        .collect::<Result<_, _>>()
        .map_err(|source| Error::Parse { what, source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_exists_is_never_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let pair = || self_signed(folder.path(), "n1", &[]);
        let first = pair().expect("a new pair");
        assert_eq!(pair().expect("the same pair"), first);
        std::fs::remove_file(folder.path().join("kubelet.crt")).expect("the certificate goes");
        let (_, key_pem) = pair().expect("a new certificate");
        assert_eq!(key_pem, first.1);
        let identity = Identity { files: own_files(folder.path()), client_ca_pem: None };
        server_config(&identity).expect("they go together");

        std::fs::write(folder.path().join("kubelet.key"), "damaged").expect("write");
        std::fs::remove_file(folder.path().join("kubelet.crt")).expect("the certificate goes");
        assert!(matches!(pair(), Err(Error::Key { .. })));
        assert_eq!(std::fs::read(folder.path().join("kubelet.key")).expect("it is there"), b"damaged");
    }
}
