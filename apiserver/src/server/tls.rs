//! The TLS side of the port: our certificate, and client certificates asked for but not demanded.
//!
//! The certificate is read again when its files change, as stock does, so that a renewal needs no restart.
//! A certificate of a foreign CA does not break the handshake: authentication sees it and answers 401 with a
//! Status, as stock servers do.

use std::sync::Arc;

use balsa_base::flags::kubernetes::ServingFlags;
use balsa_base::reloading_cert::{CertError, ReloadingCert};
use balsa_base::tls_choice::Unsupported;
use rustls::ServerConfig;
use rustls::server::danger::ClientCertVerifier;

pub use crate::compat::calls::server_config;
use crate::pki::ServingFiles;

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the serving certificate cannot be used")]
    Certificate(#[from] CertError),
    #[error("a certificate of --tls-sni-cert-key cannot be used")]
    NamedCertificate(#[source] CertError),
    #[error("--tls-cipher-suites or --tls-curve-preferences")]
    Unsupported(#[from] Unsupported),
    #[error("--tls-min-version, --tls-cipher-suites and --tls-curve-preferences do not fit together")]
    Choice(#[from] rustls::Error),
}

pub(crate) fn secure_port_config(
    files: ServingFiles,
    flags: &ServingFlags,
    clients: Arc<dyn ClientCertVerifier>,
) -> Result<Arc<ServerConfig>, TlsError> {
    let mut choice = flags.choice();
    choice.suites = offered_suites(choice.suites);
    let provider = choice.provider()?;
    let usual = ReloadingCert::open(files.certificate, files.key, provider.clone())?;
    let shown = flags.certificates(usual, &provider).map_err(TlsError::NamedCertificate)?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(choice.versions())?
        .with_client_cert_verifier(clients)
        .with_cert_resolver(shown);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}

/// Hardening guides list weak suites, which rustls lacks. The flag says
/// what is allowed, so the weak ones are left out. A list of nothing else stays as it is, and is refused.
fn offered_suites(allowed: Vec<String>) -> Vec<String> {
    let is_weak = |name: &String| ["TLS_RSA_", "_CBC_", "_RC4_"].iter().any(|part| name.contains(part));
    let (weak, safe): (Vec<_>, Vec<_>) = allowed.into_iter().partition(is_weak);
    if safe.is_empty() {
        return weak;
    }
    if !weak.is_empty() {
        tracing::warn!(
            suites = weak.join(","),
            "--tls-cipher-suites allows weak suites, which are not offered"
        );
    }
    safe
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use clap::{Args, FromArgMatches};
    use rustls::pki_types::{CertificateDer, ServerName};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;
    use crate::pki::{Pki, pki_test::pki};

    /// The certificate that a new connection sees.
    async fn shown(config: &Arc<ServerConfig>) -> CertificateDer<'static> {
        let client = balsa_base::unverified::client_config(config.crypto_provider().clone());
        let (near, far) = tokio::io::duplex(1 << 16);
        let server = TlsAcceptor::from(config.clone()).accept(far);
        let name = ServerName::IpAddress(Ipv4Addr::LOCALHOST.into());
        let connecting = TlsConnector::from(Arc::new(client));
        let (client, server) = tokio::join!(connecting.connect(name, near), server);
        server.unwrap();
        client.unwrap().get_ref().1.peer_certificates().unwrap()[0].clone().into_owned()
    }

    fn flags(line: &str) -> ServingFlags {
        let command = ServingFlags::augment_args(clap::Command::new("apiserver").no_binary_name(true));
        ServingFlags::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
    }

    /// Returns the suite that a client of TLS 1.2 gets if it asks for `api.example.test` and trusts only `ca`.
    async fn suite(config: Arc<ServerConfig>, ca: &Pki) -> Option<String> {
        let client = rustls::ClientConfig::builder_with_protocol_versions(&[&rustls::version::TLS12])
            .with_root_certificates(crate::remote::roots(Some(ca.ca_pem().as_bytes())).unwrap())
            .with_no_client_auth();
        let (near, far) = tokio::io::duplex(1 << 16);
        let client =
            TlsConnector::from(Arc::new(client)).connect("api.example.test".try_into().unwrap(), near);
        let (client, _) = tokio::join!(client, TlsAcceptor::from(config).accept(far));
        Some(format!("{:?}", client.ok()?.get_ref().1.negotiated_cipher_suite()?.suite()))
    }

    #[tokio::test]
    async fn flags_choose_the_certificate_the_version_and_the_suite() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let directory = tempfile::tempdir().unwrap();
        let usual = pki(&directory.path().join("usual"), &[]);
        let named = pki(&directory.path().join("named"), &["api.example.test"]);
        let ServingFiles { certificate, key } = named.serving_files();
        let sni = format!("--tls-sni-cert-key={},{}", certificate.display(), key.display());
        let config = |line: &str| server_config(usual.serving_files(), &flags(line));
        let chacha = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256";
        let weak = "--tls-cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA";
        for (line, expected) in [
            (format!("{sni} {weak},TLS_AES_128_GCM_SHA256,{chacha}"), Some(chacha)),
            (format!("{sni} --tls-min-version=VersionTLS13"), None),
            (String::new(), None),
        ] {
            assert_eq!(suite(config(&line).unwrap(), &named).await.as_deref(), expected, "{line}");
        }
        assert!(matches!(config(weak), Err(TlsError::Unsupported(_))));
    }

    #[tokio::test]
    async fn a_renewed_certificate_is_shown_without_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let config = server_config(pki(directory.path(), &[]).serving_files(), &flags("")).unwrap();
        let first = shown(&config).await;
        assert_eq!(shown(&config).await, first);
        // A name more has it issued anew.
        pki(directory.path(), &["api.example.test"]);
        assert_ne!(shown(&config).await, first);
    }
}
