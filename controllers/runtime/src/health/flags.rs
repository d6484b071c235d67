//! Flags of the secure port, which the controllers and the scheduler share. An empty file name means no file, as in Go.

use std::net::IpAddr;
use std::time::Duration;

use balsa_base::flags::kubernetes::ServingFlags;
use balsa_base::flags::{duration, value};
use clap::{ArgAction, Args};

use super::HealthConfig;

#[derive(Args, Clone, Debug)]
pub struct HealthArgs {
    /// IP address on which to serve /healthz, /livez, /readyz and /metrics
    #[arg(long, default_value = "0.0.0.0")]
    pub bind_address: IpAddr,
    /// HTTPS port for health checks and metrics; 0 disables it. Defaults to 10257 for controllers, 10258 for cloud-controllers and 10259 for scheduler
    #[arg(long)]
    pub secure_port: Option<u16>,
    #[command(flatten)]
    pub security: Box<SecurityFlags>,
}

#[derive(Args, Clone, Debug)]
pub struct SecurityFlags {
    /// Serving certificate (PEM), reloaded when the file changes; defaults to a self-signed certificate
    #[arg(long, default_value = "")]
    pub tls_cert_file: String,
    /// Private key for --tls-cert-file
    #[arg(long, default_value = "")]
    pub tls_private_key_file: String,
    #[command(flatten)]
    pub serving: ServingFlags,
    /// CA bundle that verifies client certificates
    #[arg(long, default_value = "")]
    pub client_ca_file: String,
    /// CA bundle that verifies authenticating proxies, which pass the user's identity in request headers
    #[arg(long, default_value = "")]
    pub requestheader_client_ca_file: String,
    /// Common names accepted in an authenticating proxy's certificate; empty accepts any
    #[arg(long, value_delimiter = ',')]
    pub requestheader_allowed_names: Vec<String>,
    /// Headers in which an authenticating proxy passes the user name
    #[arg(long, value_delimiter = ',', default_value = "x-remote-user")]
    pub requestheader_username_headers: Vec<String>,
    /// Headers in which an authenticating proxy passes the user's UID
    #[arg(long, value_delimiter = ',')]
    pub requestheader_uid_headers: Vec<String>,
    /// Headers in which an authenticating proxy passes the user's groups
    #[arg(long, value_delimiter = ',', default_value = "x-remote-group")]
    pub requestheader_group_headers: Vec<String>,
    /// Prefixes of the headers in which an authenticating proxy passes extra user attributes
    #[arg(long, value_delimiter = ',', default_value = "x-remote-extra-")]
    pub requestheader_extra_headers_prefix: Vec<String>,
    /// Kubeconfig used to verify bearer tokens with the API server, and to fetch the client CAs that are not set by flags
    #[arg(long, default_value = "")]
    pub authentication_kubeconfig: String,
    /// Do not fetch client CAs from the ConfigMap kube-system/extension-apiserver-authentication
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = false, value_parser = value::boolean)]
    pub authentication_skip_lookup: bool,
    /// Start even if the ConfigMap kube-system/extension-apiserver-authentication cannot be read
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true",
          default_value_t = true, value_parser = value::boolean)]
    pub authentication_tolerate_lookup_failure: bool,
    /// How long to cache the API server's TokenReview responses
    #[arg(long, default_value = "10s", value_parser = duration::parse)]
    pub authentication_token_webhook_cache_ttl: Duration,
    /// Kubeconfig used to authorize requests with the API server; without it, only system:masters may read /metrics
    #[arg(long, default_value = "")]
    pub authorization_kubeconfig: String,
    /// Paths served without authentication or authorization; a trailing * matches any suffix
    #[arg(long, value_delimiter = ',', default_value = "/healthz,/readyz,/livez")]
    pub authorization_always_allow_paths: Vec<String>,
    /// How long to cache "allowed" responses from the API server
    #[arg(long, default_value = "10s", value_parser = duration::parse)]
    pub authorization_webhook_cache_authorized_ttl: Duration,
    /// How long to cache "denied" responses from the API server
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
