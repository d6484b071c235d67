//! TLS of both ports: certificates, trusted CAs, versions and cipher suites.
//!
//! A certificate and its key are read again when their files change, so that a renewal needs no restart; connections that
//! stand keep what they were made with. So are revocation lists. Authorities are read at the start.

mod clients;
mod files;
mod origin;
mod revocation;
mod self_signed;

use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::client_cert::Authority;
use balsa_base::reloading_cert::{CertError, ReloadingCert};
use balsa_base::server_cert;
use balsa_base::tls_choice::Unsupported;
pub use balsa_base::tls_choice::{TlsChoice, TlsVersion};
use balsa_base::unverified::AnyServer;
use rustls::crypto::CryptoProvider;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

pub use self::origin::{ForeignOrigin, check_origin};
pub use self::self_signed::complete;

use self::clients::AllowedClients;
use crate::config::PemFiles;

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("read {path}")]
    Read { path: PathBuf, source: std::io::Error },
    #[error("write {path}")]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{path} holds no usable PEM")]
    Pem { path: PathBuf, source: rustls::pki_types::pem::Error },
    #[error("the CA in {path} is not usable")]
    Ca { path: PathBuf, source: rustls::Error },
    #[error("the CA or the revocation list cannot verify clients")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
    #[error(transparent)]
    Shown(#[from] CertError),
    #[error("the versions and cipher suites of TLS do not go together")]
    Choice(#[from] rustls::Error),
    #[error("{path} is not a readable private key: restore it, or remove it and a new one is made")]
    Key { path: PathBuf },
    #[error("a certificate cannot be made")]
    SelfSigned(#[from] rcgen::Error),
    #[error("the {0} file is not given")]
    Missing(&'static str),
    #[error("--cipher-suites")]
    Suite(#[from] Unsupported),
}

/// The TLS settings of a listener.
#[derive(Clone)]
pub struct Inbound {
    pub config: Arc<ServerConfig>,
    /// Whether a peer must pass [`check_origin`].
    pub checks_origin: bool,
}

/// For a listener: both HTTP versions, and client certificates as the files say.
pub fn inbound(files: &PemFiles, choice: &TlsChoice) -> Result<Inbound, TlsError> {
    let cert = files.cert.clone().ok_or(TlsError::Missing("certificate"))?;
    let key = files.key.clone().ok_or(TlsError::Missing("key"))?;
    let provider = choice.provider()?;
    let shown = ReloadingCert::open(cert, key, provider.clone())?;
    let builder = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(choice.versions())?
        .with_client_cert_verifier(client_verifier(files, provider)?);
    let mut config = builder.with_cert_resolver(Arc::new(shown));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Inbound { config: Arc::new(config), checks_origin: !files.skip_client_san_verification })
}

fn client_verifier(
    files: &PemFiles,
    provider: Arc<CryptoProvider>,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let Some(ca) = &files.trusted_ca else { return Ok(WebPkiClientVerifier::no_client_auth()) };
    let roots = Arc::new(files::roots(ca)?);
    // etcd, too, asks for a certificate as soon as it has a CA, and insists only when told to.
    let authority = Authority { roots, provider, is_mandatory: files.require_client_cert };
    Ok(Arc::new(AllowedClients::open(authority, files)?))
}

/// For connections to other members, whose certificate serves as this side's. `None` without any file.
pub fn connector_config(files: &PemFiles, choice: &TlsChoice) -> Result<Option<Arc<ClientConfig>>, TlsError> {
    if files == &PemFiles::default() {
        return Ok(None);
    }
    let provider = choice.provider()?;
    let builder =
        ClientConfig::builder_with_provider(provider.clone()).with_protocol_versions(choice.versions())?;
    let builder = match (&files.trusted_ca, files.self_signed_years) {
        // No CA vouches for self-signed certificates, so they are not verified, as in etcd.
        (None, Some(_)) => {
            builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyServer::new(&provider)))
        }
        (None, None) => builder.with_root_certificates(RootCertStore::empty()),
        (Some(ca), _) => {
            builder.dangerous().with_custom_certificate_verifier(server_cert::verifier(files::roots(ca)?))
        }
    };
    let shown = files.client_cert.clone().zip(files.client_key.clone());
    let config = match shown.or_else(|| files.cert.clone().zip(files.key.clone())) {
        Some((cert, key)) => {
            builder.with_client_cert_resolver(Arc::new(ReloadingCert::open(cert, key, provider)?))
        }
        None => builder.with_no_client_auth(),
    };
    Ok(Some(Arc::new(config)))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rustls::pki_types::pem::PemObject;
    use rustls::pki_types::{CertificateDer, UnixTime};

    use super::*;

    /// As `openssl x509 -req -CA … -CAkey …` makes certificates: without extensions.
    #[test]
    fn certificates_of_version_1_pass_every_check_of_clients() {
        let file = |name: &str| {
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../proto/base/tests/version_1").join(name)
        };
        let check = |cn: &str, name: &str| {
            let files = PemFiles {
                trusted_ca: Some(file("ca.crt")),
                crl: Some(file("list.crl")),
                allowed_cns: vec![cn.to_owned()],
                ..PemFiles::default()
            };
            let verifier = client_verifier(&files, TlsChoice::default().provider()?)?;
            let shown = CertificateDer::from_pem_file(file(name)).expect("a certificate");
            verifier.verify_client_cert(&shown, &[], UnixTime::now()).map(drop).map_err(TlsError::Choice)
        };
        assert!(check("jane", "client.crt").is_ok());
        assert!(check("joe", "client.crt").is_err(), "another name");
        assert!(check("gone", "revoked.crt").is_err(), "revoked");
        assert!(check("root", "forged.crt").is_err(), "another authority of the same name");
    }
}
