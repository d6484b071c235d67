//! Where a request about a pod goes: the kubelet of its node, and the path that this serves.

use std::net::IpAddr;

use balsa_kinds::walk::{items, text};
use balsa_schema::error::ApiError;
use serde_json::Value;

use crate::cache::core_object;
use crate::pipeline::{Api, Target};
use crate::query::{Query, encode};

/// The kubelet's port when its node does not say.
const KUBELET_PORT: u64 = 10250;
/// Which container an unnamed one is.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scheme {
    /// TLS with our kubelet client certificate.
    Kubelet,
    Http,
    /// TLS, whatever the certificate: pods are asked for by address.
    Https,
}

#[derive(Debug, Clone)]
pub struct Upstream {
    pub scheme: Scheme,
    pub host: String,
    pub port: u16,
    /// Where to connect; None: wherever `host` leads.
    pub address: Option<IpAddr>,
    pub path_and_query: String,
}

impl Upstream {
    /// `host:port`
    pub fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

/// None while the pod has no node.
pub async fn log(api: &Api, target: &Target, query: &Query) -> Result<Option<Upstream>, ApiError> {
    let pod = api.read_object(target).await?.value();
    log_below(api, target, &pod, &format!("/containerLogs/{}/{}", target.namespace, target.name), query)
}

/// `route` is the node's path up to the container's name.
pub(super) fn log_below(
    api: &Api,
    target: &Target,
    pod: &Value,
    route: &str,
    query: &Query,
) -> Result<Option<Upstream>, ApiError> {
    let container = container_of(target, pod, query.text("container"))?;
    let Some(node) = node_of(pod) else { return Ok(None) };
    let options = query
        .pairs()
        .filter(|(name, _)| !matches!(*name, "container" | "insecureSkipTLSVerifyBackend" | "pretty"))
        .map(|(name, value)| format!("{name}={}", encode(value)));
    let path = format!("{route}/{container}");
    kubelet(api, node, with_query(path, options.collect())).map(Some)
}

/// exec and attach; the kubelet's words for the streams differ from ours.
pub async fn exec(api: &Api, target: &Target, wish: &Value, verb: &str) -> Result<Upstream, ApiError> {
    let pod = api.read_object(target).await?.value();
    let container = container_of(target, &pod, text(wish, "/container"))?;
    let node = node_of(&pod).ok_or_else(|| no_host(target))?;
    let mut options = Vec::new();
    for (ours, theirs) in [("stdin", "input"), ("stdout", "output"), ("stderr", "error"), ("tty", "tty")] {
        if wish[ours] == true {
            options.push(format!("{theirs}=1"));
        }
    }
    let command = items(wish, "/command").iter().filter_map(Value::as_str);
    options.extend(command.map(|word| format!("command={}", encode(word))));
    let path = format!("/{verb}/{}/{}/{container}", target.namespace, target.name);
    kubelet(api, node, with_query(path, options))
}

pub async fn port_forward(api: &Api, target: &Target, wish: &Value) -> Result<Upstream, ApiError> {
    let pod = api.read_object(target).await?.value();
    let node = node_of(&pod).ok_or_else(|| no_host(target))?;
    let ports = items(wish, "/ports").iter().map(|port| format!("port={port}")).collect();
    kubelet(api, node, with_query(format!("/portForward/{}/{}", target.namespace, target.name), ports))
}

/// The address that the node says; a node is trusted with its own pods, not with what people send through it (`place`).
pub(super) fn kubelet(api: &Api, node: &str, path_and_query: String) -> Result<Upstream, ApiError> {
    let node_value = core_object(&api.cache, "nodes", "", node)?.value();
    let status = &node_value["status"];
    let host = api
        .kubelets
        .preferred_addresses()
        .iter()
        .find_map(|wanted| address_of(status, wanted))
        .ok_or_else(|| ApiError::internal(format!("no preferred addresses found for node {node}")))?;
    let port = status["daemonEndpoints"]["kubeletEndpoint"]["Port"].as_u64().filter(|port| *port != 0);
    let port = port.unwrap_or(KUBELET_PORT) as u16;
    Ok(Upstream { scheme: Scheme::Kubelet, host, port, address: None, path_and_query })
}

fn address_of(status: &Value, wanted: &str) -> Option<String> {
    let mut addresses = status["addresses"].as_array()?.iter();
    let found = addresses.find(|address| address["type"] == wanted)?;
    found["address"].as_str().map(str::to_owned)
}

fn node_of(pod: &Value) -> Option<&str> {
    pod["spec"]["nodeName"].as_str().filter(|node| !node.is_empty())
}

fn no_host(target: &Target) -> ApiError {
    ApiError::bad_request(format!("pod {} does not have a host assigned", target.name))
}

fn with_query(path: String, options: Vec<String>) -> String {
    if options.is_empty() { path } else { format!("{path}?{}", options.join("&")) }
}

/// The named container, checked; else the only one, or the one that the pod names as its default.
fn container_of(target: &Target, pod: &Value, named: &str) -> Result<String, ApiError> {
    let names = |list: &str| -> Vec<String> {
        let containers = pod["spec"][list].as_array().into_iter().flatten();
        containers.filter_map(|container| container["name"].as_str().map(str::to_owned)).collect()
    };
    let (main, init, ephemeral) =
        (names("containers"), names("initContainers"), names("ephemeralContainers"));
    if !named.is_empty() {
        let known = [&main, &init, &ephemeral].into_iter().flatten().any(|name| name == named);
        let refuse =
            || ApiError::bad_request(format!("container {named} is not valid for pod {}", target.name));
        return if known { Ok(named.to_owned()) } else { Err(refuse()) };
    }
    let default = pod["metadata"]["annotations"][DEFAULT_CONTAINER].as_str();
    match (main.as_slice(), default) {
        ([only], _) => Ok(only.clone()),
        (many, Some(default)) if many.iter().any(|name| name == default) => Ok(default.to_owned()),
        _ => {
            let mut text = format!(
                "a container name must be specified for pod {}, choose one of: [{}]",
                target.name,
                main.join(" ")
            );
            if !init.is_empty() {
                text.push_str(&format!(" or one of the init containers: [{}]", init.join(" ")));
            }
            Err(ApiError::bad_request(text))
        }
    }
}
