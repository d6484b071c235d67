//! Where the proxy subresources go: `[scheme:]name[:port]` of a pod, service or node to an address.
//!
//! Nodes write the addresses of themselves and of their pods. So that none can point this server at itself or at what only
//! it can reach, an address must be global unicast, as the stock server demands it. What was checked is what is connected to:
//! names are resolved here, once.

use std::net::IpAddr;
use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::target::{Scheme, Upstream, kubelet};
use crate::cache::{Reader, core_object};
use crate::pipeline::{Api, Target};

/// The stock text.
const NOT_ALLOWED: &str = "address not allowed";

/// `[scheme:]name[:port]`
#[derive(Debug, PartialEq, Eq)]
struct Named<'a> {
    scheme: Scheme,
    name: &'a str,
    /// Empty: the first one, or that of the scheme.
    port: &'a str,
}

impl<'a> Named<'a> {
    /// `what` is the word of the resource in the error.
    fn parse(text: &'a str, what: &str) -> Result<Named<'a>, ApiError> {
        let parts: Vec<&str> = text.split(':').collect();
        let (scheme, name, port) = match parts.as_slice() {
            [name] => ("", *name, ""),
            [name, port] => ("", *name, *port),
            [scheme, name, port] => (*scheme, *name, *port),
            _ => ("", "", ""),
        };
        let scheme = match scheme {
            "" | "http" if !name.is_empty() => Scheme::Http,
            "https" if !name.is_empty() => Scheme::Https,
            _ => return Err(ApiError::bad_request(format!("invalid {what} request \"{text}\""))),
        };
        Ok(Named { scheme, name, port })
    }

    fn port_or(&self, first: Option<u64>) -> Result<u16, ApiError> {
        let port = match (self.port, first) {
            ("", Some(first)) => u16::try_from(first).ok(),
            ("", None) => Some(if self.scheme == Scheme::Https { 443 } else { 80 }),
            (port, _) => port.parse().ok(),
        };
        port.ok_or_else(|| ApiError::bad_request(format!("invalid port \"{}\"", self.port)))
    }

    fn at(&self, address: IpAddr, port: u16, path_and_query: String) -> Upstream {
        let host = address.to_string();
        Upstream { scheme: self.scheme, host, port, address: Some(address), path_and_query }
    }
}

pub async fn pod(api: &Api, target: &Target, path: String) -> Result<Upstream, ApiError> {
    let named = Named::parse(&target.name, "pod")?;
    let pod = api.read_object(&target.named(&target.namespace, named.name)).await?.value();
    let containers = pod["spec"]["containers"].as_array();
    let first = containers.into_iter().flatten().find_map(|one| one["ports"][0]["containerPort"].as_u64());
    let port = named.port_or(first)?;
    let address = addresses_of(&pod).next().and_then(allowed);
    let address = address.ok_or_else(|| ApiError::bad_request(NOT_ALLOWED))?;
    Ok(named.at(address, port, path))
}

/// To one of the pods behind the service.
pub fn service(api: &Api, target: &Target, path: String) -> Result<Upstream, ApiError> {
    let named = Named::parse(&target.name, "service")?;
    let find = |plural: &str, name: &str| {
        core_object(&api.cache, plural, &target.namespace, name).map(|object| object.value())
    };
    let port_name = match named.port.parse::<u64>() {
        Ok(number) => name_of_port(&find("services", named.name)?, named.name, number)?,
        Err(_) => named.port.to_owned(),
    };
    let none =
        |id: &str| ApiError::service_unavailable(format!("no endpoints available for service \"{id}\""));
    let endpoints = find("endpoints", named.name)?;
    let subsets = endpoints["subsets"].as_array().filter(|subsets| !subsets.is_empty());
    for subset in subsets.ok_or_else(|| none(named.name))? {
        let mut ports = subset["ports"].as_array().into_iter().flatten();
        let port = ports.find(|port| port["name"].as_str().unwrap_or_default() == port_name);
        let Some(port) = port.and_then(|port| u16::try_from(port["port"].as_u64()?).ok()) else { continue };
        let addresses = subset["addresses"].as_array().into_iter().flatten();
        let addresses: Vec<IpAddr> =
            addresses.filter_map(|address| address_of_pod(api, &target.namespace, address)).collect();
        if !addresses.is_empty() {
            return Ok(named.at(addresses[rand::random_range(0..addresses.len())], port, path));
        }
    }
    Err(none(&target.name))
}

/// Without a port, or with that of the kubelet: the kubelet. Any other port is spoken to as a stranger.
pub async fn node(api: &Api, target: &Target, path: String) -> Result<Upstream, ApiError> {
    let named = Named::parse(&target.name, "node")?;
    let kubelet = kubelet(api, named.name, path)?;
    let resolved = tokio::net::lookup_host((kubelet.host.as_str(), kubelet.port)).await;
    let resolved = resolved.map_err(|error| ApiError::bad_request(error.to_string()))?;
    let addresses: Vec<IpAddr> = resolved.map(|address| address.ip()).collect();
    if addresses.is_empty() || !addresses.iter().all(|address| is_global_unicast(*address)) {
        return Err(ApiError::bad_request(NOT_ALLOWED));
    }
    if named.port.is_empty() || named.port.parse() == Ok(kubelet.port) {
        return Ok(Upstream { address: Some(addresses[0]), ..kubelet });
    }
    Ok(named.at(addresses[0], named.port_or(None)?, kubelet.path_and_query))
}

fn core(plural: &str) -> Result<&'static Arc<Kind>, ApiError> {
    kinds::lookup("", "v1", plural).ok_or_else(ApiError::unknown_resource)
}

fn name_of_port(service: &Value, name: &str, number: u64) -> Result<String, ApiError> {
    let mut ports = service["spec"]["ports"].as_array().into_iter().flatten();
    let port = ports.find(|port| port["port"].as_u64() == Some(number)).ok_or_else(|| {
        ApiError::service_unavailable(format!("no service port {number} found for service \"{name}\""))
    })?;
    Ok(port["name"].as_str().unwrap_or_default().to_owned())
}

/// An endpoint is believed only if it is a pod of the same namespace that has this address.
fn address_of_pod(api: &Api, namespace: &str, address: &Value) -> Option<IpAddr> {
    let of = |name: &str| address["targetRef"][name].as_str().unwrap_or_default();
    let ip = address["ip"].as_str()?;
    let pod = api.cache.object(core("pods").ok()?, namespace, of("name"))?.value();
    let is_of_pod = of("namespace") == namespace && addresses_of(&pod).any(|known| known == ip);
    if is_of_pod { allowed(ip) } else { None }
}

fn addresses_of(pod: &Value) -> impl Iterator<Item = &str> {
    let listed = pod["status"]["podIPs"].as_array().into_iter().flatten();
    listed.filter_map(|address| address["ip"].as_str())
}

fn allowed(address: &str) -> Option<IpAddr> {
    address.parse().ok().filter(|address| is_global_unicast(*address))
}

/// As Go's `IsGlobalUnicast`: private networks are.
fn is_global_unicast(address: IpAddr) -> bool {
    let is_link_local = match address.to_canonical() {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_broadcast(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    };
    let address = address.to_canonical();
    !(is_link_local || address.is_loopback() || address.is_multicast() || address.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_global_unicast_addresses_are_allowed() {
        for address in ["10.1.2.3", "192.168.0.1", "8.8.8.8", "fd00::1", "2001:db8::1"] {
            assert!(allowed(address).is_some(), "{address}");
        }
        let refused = [
            "127.0.0.1",
            "::1",
            "::ffff:127.0.0.1",
            "169.254.169.254",
            "fe80::1",
            "0.0.0.0",
            "::",
            "255.255.255.255",
            "224.0.0.1",
            "ff02::1",
            "localhost",
            "",
        ];
        for address in refused {
            assert!(allowed(address).is_none(), "{address}");
        }
    }

    #[test]
    fn names_have_a_scheme_and_a_port() {
        let named = |scheme, name, port| Some(Named { scheme, name, port });
        let rows = [
            ("web", named(Scheme::Http, "web", "")),
            ("web:8080", named(Scheme::Http, "web", "8080")),
            ("https:web:", named(Scheme::Https, "web", "")),
            ("http:web:main", named(Scheme::Http, "web", "main")),
            ("ftp:web:1", None),
            (":80", None),
            ("a:b:c:d", None),
        ];
        for (text, expect) in rows {
            assert_eq!(Named::parse(text, "pod").ok(), expect, "{text}");
        }
    }
}
