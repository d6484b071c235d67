//! The URL of a registry or mirror, and the names of Docker Hub.

use std::net::IpAddr;

use http::Uri;
use sha2::{Digest, Sha256};

/// The key for all registries without an entry of their own.
pub const ANY: &str = "*";
const DOCKER: &str = "docker.io";
const DOCKER_HOST: &str = "registry-1.docker.io";
const API_ROOT: &str = "/v2";

#[derive(PartialEq, Eq)]
pub struct Endpoint {
    pub has_tls: bool,
    /// With its port, if one was given. It is safe as a file name.
    pub host: String,
    path: String,
}

impl Endpoint {
    /// Without a scheme it is HTTPS, except on loopback with a port other than 443.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        let uri: Uri = format!("https://{rest}").parse().ok()?;
        let (host, name) = (uri.authority()?.as_str(), uri.host()?);
        let is_plain = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte));
        let is_valid =
            is_plain && !host.starts_with(['.', '_', ':']) && (host == name || uri.port().is_some());
        let is_local = name == "localhost"
            || name.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let has_tls = match scheme {
            "https" => true,
            "http" => false,
            "" => !is_local || uri.port_u16().is_none_or(|port| port == 443),
            _ => return None,
        };
        let path = Some(uri.path().trim_end_matches('/')).filter(|path| !path.is_empty()).unwrap_or(API_ROOT);
        (is_valid && uri.query().is_none()).then(|| Self {
            has_tls,
            host: host.to_owned(),
            path: path.to_owned(),
        })
    }

    pub fn url(&self) -> String {
        format!("{}://{}{}", if self.has_tls { "https" } else { "http" }, self.host, self.path)
    }

    /// A registry name that leads to this endpoint alone.
    pub fn alias(&self) -> String {
        format!("mirror-{:.12x}.invalid", Sha256::digest(self.url()))
    }

    /// Whether containerd asks this URL for `registry` anyway.
    pub fn is_default_of(&self, registry: &str) -> bool {
        let host = registry_name(&self.host).to_owned();
        self.has_tls && Self::parse(registry) == Some(Self { has_tls: true, host, path: self.path.clone() })
    }
}

/// The name that images have for this host.
pub fn registry_name(host: &str) -> &str {
    if [DOCKER_HOST, "index.docker.io"].contains(&host) { DOCKER } else { host }
}

/// The host that containerd asks after all mirrors.
pub fn default_host(registry: &str) -> &str {
    if registry == DOCKER { DOCKER_HOST } else { registry }
}
