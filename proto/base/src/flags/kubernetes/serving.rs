//! `--tls-…` and the like: how the HTTPS port of a component is opened. Source: `k8s.io/apiserver` v0.36
//! `server/options/serving.go`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::server::ResolvesServerCert;
use tokio::net::{TcpListener, TcpSocket};

use super::super::refused::{Refusal, no};
use super::super::value;
use crate::named_certs::{NamedCert, NamedCerts};
use crate::reloading_cert::{CertError, ReloadingCert};
use crate::tls_choice::{TlsChoice, TlsVersion, Unsupported};

pub const REFUSALS: &[Refusal] = &[
    no("permit-address-sharing", &["true", "false"], "ports are always bound with SO_REUSEADDR"),
    no(
        "disable-http2-serving",
        &["false", ""],
        "Balsa's components need HTTP/2; other clients can still use HTTP/1.1",
    ),
];

/// Connections that wait to be accepted; that of the standard library.
const BACKLOG: u32 = 1024;

#[derive(Debug, Clone, clap::Args)]
pub struct ServingFlags {
    /// TLS 1.2 cipher suites to allow, as comma-separated IANA names. Default: all supported suites
    #[arg(long, value_delimiter = ',')]
    pub tls_cipher_suites: Vec<String>,
    /// Lowest TLS version to accept: VersionTLS12 or VersionTLS13
    #[arg(long, default_value = "VersionTLS12", value_parser = version)]
    pub tls_min_version: TlsVersion,
    /// Key exchange groups to allow, as comma-separated IANA numbers in order of preference. Default: all supported groups
    #[arg(long, value_delimiter = ',')]
    pub tls_curve_preferences: Vec<u16>,
    /// Extra serving certificate, selected by SNI for the given names or else for the certificate's own. Repeatable
    #[arg(long, value_name = "CERT,KEY[:NAME,…]", value_parser = named_pair)]
    pub tls_sni_cert_key: Vec<NamedPair>,
    /// Maximum concurrent streams per HTTP/2 connection; 0 means 1000
    #[arg(long, default_value_t = 0)]
    pub http2_max_streams_per_connection: u32,
    /// Let other processes listen on the same address and port (SO_REUSEPORT)
    #[arg(long, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = false, value_parser = value::boolean)]
    pub permit_port_sharing: bool,
}

/// A value of `--tls-sni-cert-key`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedPair {
    pub cert: PathBuf,
    pub key: PathBuf,
    /// Empty: those of the certificate.
    pub names: Vec<String>,
}

impl ServingFlags {
    pub fn choice(&self) -> TlsChoice {
        let given = |name: &String| name.trim().to_owned();
        TlsChoice {
            min: self.tls_min_version,
            max: TlsVersion::Tls13,
            suites: self.tls_cipher_suites.iter().map(given).filter(|name| !name.is_empty()).collect(),
            groups: self.tls_curve_preferences.clone(),
        }
    }

    /// What the suites and key exchanges come to.
    pub fn provider(&self) -> Result<Arc<CryptoProvider>, Unsupported> {
        self.choice().provider()
    }

    /// The certificates by the names that clients ask for; `usual` for all others.
    pub fn certificates(
        &self,
        usual: ReloadingCert,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Arc<dyn ResolvesServerCert>, CertError> {
        if self.tls_sni_cert_key.is_empty() {
            return Ok(Arc::new(usual));
        }
        let open = |pair: &NamedPair| {
            let cert = ReloadingCert::open(pair.cert.clone(), pair.key.clone(), provider.clone())?;
            Ok(NamedCert { names: pair.names.clone(), cert })
        };
        let named = self.tls_sni_cert_key.iter().map(open).collect::<Result<_, CertError>>()?;
        Ok(Arc::new(NamedCerts { named, usual }))
    }

    pub fn listen(&self, address: SocketAddr) -> std::io::Result<TcpListener> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        if self.permit_port_sharing {
            socket.set_reuseport(true)?;
        }
        socket.bind(address)?;
        socket.listen(BACKLOG)
    }
}

fn version(name: &str) -> Result<TlsVersion, String> {
    match name {
        "VersionTLS12" | "" => Ok(TlsVersion::Tls12),
        "VersionTLS13" => Ok(TlsVersion::Tls13),
        "VersionTLS10" | "VersionTLS11" => Err("TLS 1.0 and 1.1 are insecure; use VersionTLS12".to_owned()),
        _ => Err("expected VersionTLS12 or VersionTLS13".to_owned()),
    }
}

fn named_pair(text: &str) -> Result<NamedPair, String> {
    let (files, names) = text.split_once(':').unwrap_or((text, ""));
    let names = names.split(',').map(str::trim).filter(|name| !name.is_empty());
    match files.split_once(',').map(|(cert, key)| (cert.trim(), key.trim())) {
        Some((cert, key)) if !cert.is_empty() && !key.is_empty() && !key.contains(',') => Ok(NamedPair {
            cert: cert.into(),
            key: key.into(),
            names: names.map(str::to_lowercase).collect(),
        }),
        _ => Err("expected comma separated certificate and key file paths".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_are_files_and_names() {
        let pair = named_pair("foo.crt,foo.key:*.Foo.com,foo.com").expect("a pair");
        assert_eq!((pair.cert, pair.key), ("foo.crt".into(), "foo.key".into()));
        assert_eq!(pair.names, ["*.foo.com", "foo.com"]);
        assert!(named_pair("foo.crt,foo.key").expect("a pair").names.is_empty());
        assert!(named_pair("foo.crt").is_err() && named_pair("a,b,c:d").is_err());
    }
}
