//! kube-apiserver's flags about API servers behind this one, and about proxies in front of it.

use std::path::PathBuf;

use clap::ArgAction;

use crate::authn::RequestHeaders;
use crate::config_error::{ConfigError, read};
use crate::outbound::AggregationConfig;
use crate::pki::{FRONT_PROXY_CLIENT, Pki, ServingFiles};

#[derive(Debug, Clone, clap::Args)]
pub struct AggregationArgs {
    /// Client certificate file for connections to aggregated API servers, such as metrics-server
    #[arg(long, requires = "proxy_client_key_file")]
    pub proxy_client_cert_file: Option<PathBuf>,
    /// Private key file for --proxy-client-cert-file
    #[arg(long, requires = "proxy_client_cert_file")]
    pub proxy_client_key_file: Option<PathBuf>,
    /// CA file used to verify authenticating proxies, which pass the user's identity in request headers
    #[arg(long)]
    pub requestheader_client_ca_file: Option<PathBuf>,
    /// Common names accepted in an authenticating proxy's certificate. Any name is accepted if unset
    #[arg(long, value_delimiter = ',', requires = "requestheader_client_ca_file")]
    pub requestheader_allowed_names: Vec<String>,
    /// Headers in which an authenticating proxy passes the user name. The first non-empty one is used
    #[arg(long, value_delimiter = ',', requires = "requestheader_client_ca_file")]
    pub requestheader_username_headers: Vec<String>,
    /// Headers in which an authenticating proxy passes the user's UID. The first non-empty one is used
    #[arg(long, value_delimiter = ',', requires = "requestheader_client_ca_file")]
    pub requestheader_uid_headers: Vec<String>,
    /// Headers in which an authenticating proxy passes the user's groups
    #[arg(long, value_delimiter = ',', requires = "requestheader_client_ca_file")]
    pub requestheader_group_headers: Vec<String>,
    /// Prefixes of the headers in which an authenticating proxy passes extra user attributes
    #[arg(long, value_delimiter = ',', requires = "requestheader_client_ca_file")]
    pub requestheader_extra_headers_prefix: Vec<String>,
    /// Connect to webhooks and aggregated API servers at a pod IP instead of their Service's cluster IP
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    pub enable_aggregator_routing: bool,
    /// Return an error to the client when an aggregated API server responds with a redirect
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = true)]
    pub aggregator_reject_forwarding_redirect: bool,
}

impl AggregationArgs {
    /// `own` are the certificates that this server makes for itself, if it does.
    pub fn config(&self, own: Option<&Pki>) -> Result<AggregationConfig, ConfigError> {
        let own = own
            .filter(|_| self.proxy_client_cert_file.is_none() && self.requestheader_client_ca_file.is_none());
        let identity = match (&self.proxy_client_cert_file, &self.proxy_client_key_file) {
            (Some(certificate), Some(key)) => {
                Some(ServingFiles { certificate: certificate.clone(), key: key.clone() })
            }
            _ => own.map(Pki::front_proxy_files),
        };
        let request_headers = match own {
            Some(pki) => Some(RequestHeaders::standard(pki.front_proxy_ca_pem().to_owned())),
            None => self.request_headers()?,
        };
        Ok(AggregationConfig {
            identity,
            routes_to_endpoints: self.enable_aggregator_routing,
            rejects_redirects: self.aggregator_reject_forwarding_redirect,
            request_headers,
        })
    }

    fn request_headers(&self) -> Result<Option<RequestHeaders>, ConfigError> {
        let lists: [(&'static str, &[String], &str); 5] = [
            ("--requestheader-allowed-names", &self.requestheader_allowed_names, ""),
            ("--requestheader-username-headers", &self.requestheader_username_headers, "X-Remote-User"),
            ("--requestheader-uid-headers", &self.requestheader_uid_headers, "X-Remote-Uid"),
            ("--requestheader-group-headers", &self.requestheader_group_headers, "X-Remote-Group"),
            (
                "--requestheader-extra-headers-prefix",
                &self.requestheader_extra_headers_prefix,
                "X-Remote-Extra-",
            ),
        ];
        for (flag, values, standard) in lists {
            if let Some(empty) = values.iter().find(|value| value.trim().is_empty()) {
                let expected = "a list of names, none of them empty";
                return Err(ConfigError::Value { flag, value: empty.clone(), expected });
            }
            let has_standard = values.iter().any(|value| value.trim().eq_ignore_ascii_case(standard));
            if !values.is_empty() && !standard.is_empty() && !has_standard {
                tracing::warn!("API servers behind this one read {standard}, which {flag} does not name");
            }
        }
        let Some(path) = &self.requestheader_client_ca_file else { return Ok(None) };
        let trimmed = |names: &[String]| names.iter().map(|name| name.trim().to_owned()).collect();
        Ok(Some(RequestHeaders {
            ca_pem: read(path)?,
            allowed_names: self.requestheader_allowed_names.clone(),
            username: trimmed(&self.requestheader_username_headers),
            uid: trimmed(&self.requestheader_uid_headers),
            group: trimmed(&self.requestheader_group_headers),
            extra_prefixes: trimmed(&self.requestheader_extra_headers_prefix),
        }))
    }
}

impl RequestHeaders {
    /// What goes with certificates that this server makes for itself.
    fn standard(ca_pem: String) -> RequestHeaders {
        let one = |word: &str| vec![word.to_owned()];
        RequestHeaders {
            ca_pem,
            allowed_names: one(FRONT_PROXY_CLIENT),
            username: one("X-Remote-User"),
            uid: one("X-Remote-Uid"),
            group: one("X-Remote-Group"),
            extra_prefixes: one("X-Remote-Extra-"),
        }
    }
}
