//! A pod as policies see it: labels, addresses and named ports.

use std::collections::BTreeMap;
use std::net::IpAddr;

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;

pub type Labels = BTreeMap<String, String>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    pub key: ObjectKey,
    pub node: String,
    pub created: Option<Timestamp>,
    pub labels: Labels,
    pub addresses: Vec<IpAddr>,
    pub ports: Vec<NamedPort>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedPort {
    pub name: String,
    pub protocol: &'static str,
    pub number: u16,
}

impl Peer {
    /// A finished pod has given its addresses back, and a pod on the host's network has none of its own.
    pub fn of(pod: &Pod) -> Self {
        let status = pod.status.as_ref().filter(|status| {
            !matches!(status.phase.as_deref(), Some("Succeeded" | "Failed")) && !uses_host_network(pod)
        });
        let ips = status.and_then(|status| status.pod_ips.as_ref()).into_iter().flatten();
        Self::at(pod, ips.map(|entry| &entry.ip))
    }

    pub fn at<'a>(pod: &Pod, ips: impl IntoIterator<Item = &'a String>) -> Self {
        let init = pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten());
        let sidecars = init.filter(|container| container.restart_policy.as_deref() == Some("Always"));
        let ports =
            pod.spec.iter().flat_map(|spec| &spec.containers).chain(sidecars).flat_map(|it| &it.ports);
        let ports = ports.flatten().filter_map(|port| {
            Some(NamedPort {
                name: port.name.clone()?,
                protocol: protocol(port.protocol.as_deref())?,
                number: port.container_port.try_into().ok()?,
            })
        });
        Self {
            key: ObjectKey::of(pod),
            node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()).unwrap_or_default(),
            created: pod.metadata.creation_timestamp.as_ref().map(|time| time.0),
            labels: pod.metadata.labels.clone().unwrap_or_default(),
            addresses: ips.into_iter().filter_map(|ip| ip.parse().ok()).collect(),
            ports: ports.collect(),
        }
    }

    /// The node answers DNS itself, but existing policies allow DNS by selecting the pods of CoreDNS.
    pub fn cluster_dns(addresses: Vec<IpAddr>) -> Self {
        let port = |(name, protocol): (&str, _)| NamedPort { name: name.to_owned(), protocol, number: 53 };
        Self {
            key: ObjectKey::new("kube-system", ""),
            labels: [("k8s-app".to_owned(), "kube-dns".to_owned())].into(),
            addresses,
            ports: [("dns", "udp"), ("dns-tcp", "tcp")].map(port).into(),
            ..Self::default()
        }
    }
}

/// Returns nft's word for a protocol of the API.
pub fn protocol(name: Option<&str>) -> Option<&'static str> {
    match name {
        None | Some("TCP") => Some("tcp"),
        Some("UDP") => Some("udp"),
        Some("SCTP") => Some("sctp"),
        Some(_) => None,
    }
}

pub fn uses_host_network(pod: &Pod) -> bool {
    pod.spec.as_ref().is_some_and(|spec| spec.host_network == Some(true))
}
