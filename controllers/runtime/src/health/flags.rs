//! Flags of the secure port, which the controllers and the scheduler share. An empty file name means no file, as in Go.

use std::net::IpAddr;
use std::time::Duration;

use balsa_base::flags::kubernetes::ServingFlags;
use balsa_base::flags::{duration, value};
use clap::{ArgAction, Args};

use super::HealthConfig;

#[derive(Args, Clone, Debug)]
pub struct HealthArgs {
    /// Address to answer /healthz, /livez, /readyz and /metrics on
    #[arg(long, default_value = "0.0.0.0")]
    pub bind_address: IpAddr,
    /// Port to answer them on, over TLS; 0 for none. kube-controller-manager's is 10257, kube-scheduler's 10259
    #[arg(long)]
    pub secure_port: Option<u16>,
    #[command(flatten)]
    pub security: Box<SecurityFlags>,
}

#[derive(Args, Clone, Debug)]
pub struct SecurityFlags {
    /// Certificate of the port, read again when it changes; a self-signed one if unset
    #[arg(long, default_value = "")]
    pub tls_cert_file: String,
    /// Key of that certificate
    #[arg(long, default_value = "")]
    pub tls_private_key_file: String,
    #[command(flatten)]
    pub serving: ServingFlags,
    /// Authorities whose client certificates identify users
    #[arg(long, default_value = "")]
    pub client_ca_file: String,
    /// Authorities of proxies that may name the user in headers
    #[arg(long, default_value = "")]
    pub requestheader_client_ca_file: String,
    /// Common names of those proxies; any if unset
    #[arg(long, value_delimiter = ',')]
    pub requestheader_allowed_names: Vec<String>,
    /// Headers with the user's name
    #[arg(long, value_delimiter = ',', default_value = "x-remote-user")]
    pub requestheader_username_headers: Vec<String>,
    /// Headers with the user's uid
    #[arg(long, value_delimiter = ',')]
    pub requestheader_uid_headers: Vec<String>,
    /// Headers with the user's groups
    #[arg(long, value_delimiter = ',', default_value = "x-remote-group")]
    pub requestheader_group_headers: Vec<String>,
    /// Prefixes of headers with further attributes of the user
    #[arg(long, value_delimiter = ',', default_value = "x-remote-extra-")]
    pub requestheader_extra_headers_prefix: Vec<String>,
    /// The apiserver that reviews bearer tokens, and publishes the authorities that no flag names
    #[arg(long, default_value = "")]
    pub authentication_kubeconfig: String,
    /// Do not read authorities from the ConfigMap extension-apiserver-authentication
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = false, value_parser = value::boolean)]
    pub authentication_skip_lookup: bool,
    /// Start even if that ConfigMap cannot be read
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub authentication_tolerate_lookup_failure: bool,
    /// How long the review of a token is cached
    #[arg(long, default_value = "10s", value_parser = duration::parse)]
    pub authentication_token_webhook_cache_ttl: Duration,
    /// The apiserver that authorizes requests; without it only system:masters may read /metrics
    #[arg(long, default_value = "")]
    pub authorization_kubeconfig: String,
    /// Paths that need no authorization; a trailing * matches any rest
    #[arg(long, value_delimiter = ',', default_value = "/healthz,/readyz,/livez")]
    pub authorization_always_allow_paths: Vec<String>,
    /// How long a permission is cached
    #[arg(long, default_value = "10s", value_parser = duration::parse)]
    pub authorization_webhook_cache_authorized_ttl: Duration,
    /// How long a denial is cached
    #[arg(long, default_value = "10s", value_parser = duration::parse)]
    pub authorization_webhook_cache_unauthorized_ttl: Duration,
}

impl HealthArgs {
    pub fn config(&self, usual_port: u16) -> HealthConfig {
        match self.secure_port.unwrap_or(usual_port) {
            0 => HealthConfig::Off,
            // The flags are read once and used until the process ends.
            port => HealthConfig::On {
                address: (self.bind_address, port).into(),
                flags: Box::leak(self.security.clone()),
            },
        }
    }
}
