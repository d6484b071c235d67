//! The values of the Kubernetes libraries, such as quantities and URLs.

use std::sync::Arc;

use balsa_machinery::Quantity;

use super::super::pattern;
use super::authz::Asked;

/// Values that only their library looks into.
#[derive(Clone, Debug)]
pub enum Opaque {
    Quantity(Quantity),
    Ip(std::net::IpAddr),
    Cidr(ipnet::IpNet),
    Url(Arc<Url>),
    Semver(Arc<semver::Version>),
    Format(&'static Format),
    Authorization(Arc<Asked>),
    /// A constant pattern, compiled once.
    Regex(Arc<Pattern>),
}

impl Opaque {
    pub fn type_name(&self) -> &'static str {
        match self {
            Opaque::Quantity(_) => "kubernetes.Quantity",
            Opaque::Ip(_) => "net.IP",
            Opaque::Cidr(_) => "net.CIDR",
            Opaque::Url(_) => "kubernetes.URL",
            Opaque::Semver(_) => "kubernetes.Semver",
            Opaque::Format(_) => "kubernetes.NamedFormat",
            Opaque::Authorization(asked) => asked.type_name(),
            Opaque::Regex(_) => "string",
        }
    }

    pub fn size(&self) -> u64 {
        match self {
            Opaque::Ip(ip) => {
                if ip.is_ipv4() {
                    4
                } else {
                    16
                }
            }
            Opaque::Cidr(cidr) => u64::from(cidr.prefix_len()).div_ceil(8),
            Opaque::Regex(pattern) => pattern.chars,
            Opaque::Format(format) => format.regex_chars,
            Opaque::Quantity(_) | Opaque::Url(_) | Opaque::Semver(_) | Opaque::Authorization(_) => 1,
        }
    }
}

/// The parts keep their escapes.
#[derive(Debug, PartialEq)]
pub struct Url {
    pub(crate) scheme: String,
    /// With the port, as in `[::1]:80`.
    pub(crate) host: String,
    pub(crate) path: String,
    pub(crate) query: String,
}

#[derive(Debug)]
pub struct Format {
    pub name: &'static str,
    /// As long as stock's regular expression for it, which sets the cost.
    pub regex_chars: u64,
    pub(crate) complaints: fn(&str) -> Vec<String>,
}

/// A compiled expression; `chars` is the length of its source, for costs.
#[derive(Debug)]
pub struct Pattern {
    pub compiled: pattern::Pattern,
    pub chars: u64,
}
