//! TLS of both ports.

use std::path::PathBuf;

use clap::ArgAction;

use crate::config::PemFiles;
use balsa_base::tls_choice::{TlsChoice, TlsVersion};

#[derive(Debug, Clone, clap::Args)]
pub struct TlsFlags {
    /// Serving certificate for the client URLs (PEM).
    #[arg(long, env = "ETCD_CERT_FILE")]
    pub cert_file: Option<PathBuf>,

    /// Private key for --cert-file (PEM).
    #[arg(long, env = "ETCD_KEY_FILE")]
    pub key_file: Option<PathBuf>,

    /// Require clients to present a certificate signed by --trusted-ca-file.
    #[arg(long, env = "ETCD_CLIENT_CERT_AUTH", num_args = 0..=1, require_equals = true, default_missing_value = "true",
          default_value_t = false, action = ArgAction::Set)]
    pub client_cert_auth: bool,

    /// CA bundle for verifying client certificates (PEM). Setting it makes client certificates required.
    #[arg(long, env = "ETCD_TRUSTED_CA_FILE")]
    pub trusted_ca_file: Option<PathBuf>,

    /// Revocation list for client certificates (PEM or DER).
    #[arg(long, env = "ETCD_CLIENT_CRL_FILE")]
    pub client_crl_file: Option<PathBuf>,

    /// Accept only client certificates that are valid for one of these host names.
    #[arg(long, env = "ETCD_CLIENT_CERT_ALLOWED_HOSTNAME", value_delimiter = ',')]
    pub client_cert_allowed_hostname: Vec<String>,

    /// Generate a self-signed certificate for the client URLs.
    #[arg(long, env = "ETCD_AUTO_TLS", num_args = 0..=1, require_equals = true, default_missing_value = "true",
          default_value_t = false, action = ArgAction::Set)]
    pub auto_tls: bool,

    /// Certificate for connections between members (PEM).
    #[arg(long, env = "ETCD_PEER_CERT_FILE")]
    pub peer_cert_file: Option<PathBuf>,

    /// Private key for --peer-cert-file (PEM).
    #[arg(long, env = "ETCD_PEER_KEY_FILE")]
    pub peer_key_file: Option<PathBuf>,

    /// Separate certificate for outgoing connections to peers (PEM). Default: --peer-cert-file.
    #[arg(long, env = "ETCD_PEER_CLIENT_CERT_FILE")]
    pub peer_client_cert_file: Option<PathBuf>,

    /// Private key for --peer-client-cert-file (PEM).
    #[arg(long, env = "ETCD_PEER_CLIENT_KEY_FILE")]
    pub peer_client_key_file: Option<PathBuf>,

    /// Require peers to present a certificate signed by --peer-trusted-ca-file.
    #[arg(long, env = "ETCD_PEER_CLIENT_CERT_AUTH", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    pub peer_client_cert_auth: bool,

    /// CA bundle for verifying peer certificates (PEM).
    #[arg(long, env = "ETCD_PEER_TRUSTED_CA_FILE")]
    pub peer_trusted_ca_file: Option<PathBuf>,

    /// Revocation list for peer certificates (PEM or DER).
    #[arg(long, env = "ETCD_PEER_CRL_FILE")]
    pub peer_crl_file: Option<PathBuf>,

    /// Accept only peer certificates with one of these common names.
    #[arg(long, env = "ETCD_PEER_CERT_ALLOWED_CN", value_delimiter = ',')]
    pub peer_cert_allowed_cn: Vec<String>,

    /// Accept only peer certificates that are valid for one of these host names.
    #[arg(long, env = "ETCD_PEER_CERT_ALLOWED_HOSTNAME", value_delimiter = ',')]
    pub peer_cert_allowed_hostname: Vec<String>,

    /// Accept a peer even if its source address does not match the names in its certificate.
    #[arg(long, env = "ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", default_value_t = false, action = ArgAction::Set)]
    pub peer_skip_client_san_verification: bool,

    /// Generate a self-signed certificate for connections between members.
    #[arg(long, env = "ETCD_PEER_AUTO_TLS", num_args = 0..=1, require_equals = true, default_missing_value = "true",
          default_value_t = false, action = ArgAction::Set)]
    pub peer_auto_tls: bool,

    /// Lifetime of generated self-signed certificates, in years.
    #[arg(long, env = "ETCD_SELF_SIGNED_CERT_VALIDITY", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub self_signed_cert_validity: u32,

    /// TLS 1.2 cipher suites to allow, as comma-separated IANA names. Default: all supported suites.
    #[arg(long, env = "ETCD_CIPHER_SUITES", value_delimiter = ',')]
    pub cipher_suites: Vec<String>,

    /// Lowest TLS version to accept.
    #[arg(long, env = "ETCD_TLS_MIN_VERSION", default_value = "TLS1.2", value_parser = ["TLS1.2", "TLS1.3"])]
    pub tls_min_version: String,

    /// Highest TLS version to accept. Default: TLS 1.3.
    #[arg(long, env = "ETCD_TLS_MAX_VERSION", value_parser = ["TLS1.2", "TLS1.3", ""])]
    pub tls_max_version: Option<String>,
}

impl TlsFlags {
    pub fn client(&self) -> PemFiles {
        PemFiles {
            cert: self.cert_file.clone(),
            key: self.key_file.clone(),
            client_cert: None,
            client_key: None,
            trusted_ca: self.trusted_ca_file.clone(),
            require_client_cert: self.client_cert_auth,
            crl: self.client_crl_file.clone(),
            allowed_cns: Vec::new(),
            allowed_hostnames: given(&self.client_cert_allowed_hostname),
            skip_client_san_verification: true,
            self_signed_years: self.auto_tls.then_some(self.self_signed_cert_validity),
        }
    }

    pub fn peer(&self) -> PemFiles {
        PemFiles {
            cert: self.peer_cert_file.clone(),
            key: self.peer_key_file.clone(),
            client_cert: self.peer_client_cert_file.clone(),
            client_key: self.peer_client_key_file.clone(),
            trusted_ca: self.peer_trusted_ca_file.clone(),
            require_client_cert: self.peer_client_cert_auth,
            crl: self.peer_crl_file.clone(),
            allowed_cns: given(&self.peer_cert_allowed_cn),
            allowed_hostnames: given(&self.peer_cert_allowed_hostname),
            skip_client_san_verification: self.peer_skip_client_san_verification,
            self_signed_years: self.peer_auto_tls.then_some(self.self_signed_cert_validity),
        }
    }

    pub fn choice(&self) -> TlsChoice {
        let version = |name: &str| if name == "TLS1.2" { TlsVersion::Tls12 } else { TlsVersion::Tls13 };
        TlsChoice {
            min: version(&self.tls_min_version),
            max: self.tls_max_version.as_deref().map_or(TlsVersion::Tls13, version),
            suites: given(&self.cipher_suites),
            groups: Vec::new(),
        }
    }
}

/// An empty value in a manifest stands for none.
fn given(names: &[String]) -> Vec<String> {
    names.iter().map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect()
}
