//! `--auto-tls` and `--peer-auto-tls`: certificates of the member's own making, below `<data-dir>/fixtures`.

#![expect(clippy::disallowed_methods, reason = "runs before the member serves")]

use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use balsa_base::atomic_file;
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;

use super::TlsError;
use crate::config::{PemFiles, Url};

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// `files` with a pair of files in `dir`, if one is asked for and none is named. Made once, for the hosts of `urls`; what
/// stands there from an earlier start is used again. A key without its certificate gets a new one; it is never replaced.
pub fn complete(files: &PemFiles, dir: &Path, urls: &[Url]) -> Result<PemFiles, TlsError> {
    let Some(years) = files.self_signed_years.filter(|_| files.cert.is_none()) else {
        return Ok(files.clone());
    };
    let (cert, key) = (dir.join("cert.pem"), dir.join("key.pem"));
    if !(cert.exists() && key.exists()) {
        make(&cert, &key, urls, years)?;
        tracing::info!(path = %cert.display(), "made a certificate for this member");
    }
    Ok(PemFiles { cert: Some(cert), key: Some(key), ..files.clone() })
}

fn make(cert: &Path, key: &Path, urls: &[Url], years: u32) -> Result<(), TlsError> {
    let mut hosts: Vec<String> = urls.iter().map(Url::host).collect();
    hosts.dedup();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "etcd");
    let now = SystemTime::now();
    params.not_before = (now - DAY).into();
    params.not_after = (now + YEAR * years).into();
    let write = |path: &Path, text: &str| {
        write_private(path, text).map_err(|source| TlsError::Write { path: path.to_owned(), source })
    };
    let pair = match fs::read(key) {
        Ok(pem) => pair_of(key, &pem)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let pair = KeyPair::generate()?;
            write(key, &pair.serialize_pem())?;
            pair
        }
        Err(source) => return Err(TlsError::Read { path: key.to_owned(), source }),
    };
    write(cert, &params.self_signed(&pair)?.pem())
}

fn pair_of(path: &Path, pem: &[u8]) -> Result<KeyPair, TlsError> {
    let broken = || TlsError::Key { path: path.to_owned() };
    let key = PrivateKeyDer::from_pem_slice(pem).map_err(|_| broken())?;
    KeyPair::try_from(&key).map_err(|_| broken())
}

fn write_private(path: &Path, text: &str) -> io::Result<()> {
    if let Some(dir) = path.parent() {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    }
    atomic_file::write(path, text.as_bytes(), atomic_file::PRIVATE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_exists_is_never_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let files = PemFiles { self_signed_years: Some(1), ..PemFiles::default() };
        let made = complete(&files, dir.path(), &[]).unwrap();
        let (cert, key) = (made.cert.clone().unwrap(), made.key.clone().unwrap());
        let first = fs::read(&key).unwrap();
        fs::remove_file(&cert).unwrap();
        assert_eq!(complete(&files, dir.path(), &[]).unwrap(), made);
        assert!(cert.exists() && fs::read(&key).unwrap() == first);

        fs::remove_file(&cert).unwrap();
        fs::write(&key, "damaged").unwrap();
        assert!(matches!(complete(&files, dir.path(), &[]), Err(TlsError::Key { .. })));
        assert_eq!(fs::read(&key).unwrap(), b"damaged");
    }
}
