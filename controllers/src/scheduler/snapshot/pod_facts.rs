//! What the scheduler needs to know of a pod, worked out once for each of its states.

use std::sync::{Arc, LazyLock};

use balsa_proto::client::ObjectKey;
use k8s_openapi::api::core::v1::{Container, Pod, PodSpec, Toleration};

use super::term::Term;
use crate::object::{is_deleting, key_of, uid_of};
use crate::scheduler::resources::{Resources, compared_requests, is_sidecar, requests};
use crate::selector::Labels;

/// Pods are known by uid, since a new pod may take the name of one that is still being bound.
pub type Uid = Arc<str>;

const ALL_ADDRESSES: &str = "0.0.0.0";

#[derive(Debug)]
pub struct PodFacts {
    pub pod: Arc<Pod>,
    pub key: ObjectKey,
    pub uid: Uid,
    pub priority: i32,
    pub requests: Resources,
    /// The requests, with a guess for containers that have none.
    pub compared: Resources,
    pub host_ports: Vec<HostPort>,
    pub terms: Vec<Term>,
    /// Each volume claim once.
    pub claims: Vec<ClaimUse>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    ip: String,
    protocol: String,
    port: i32,
}

#[derive(Debug)]
pub struct ClaimUse {
    pub key: ObjectKey,
    pub is_ephemeral: bool,
}

impl PodFacts {
    pub fn new(pod: Arc<Pod>) -> Self {
        let (key, spec) = (key_of(&pod.metadata), spec_of(&pod));
        Self {
            uid: uid_of(&pod.metadata).into(),
            priority: spec.priority.unwrap_or(0),
            requests: requests(&pod),
            compared: compared_requests(&pod),
            host_ports: host_ports(spec),
            terms: Term::all_of(&pod),
            claims: claims(&key, spec),
            key,
            pod,
        }
    }

    pub fn spec(&self) -> &PodSpec {
        spec_of(&self.pod)
    }

    /// Init containers too.
    pub fn containers(&self) -> impl Iterator<Item = &Container> {
        self.spec().init_containers.iter().flatten().chain(&self.spec().containers)
    }

    pub fn tolerations(&self) -> &[Toleration] {
        self.spec().tolerations.as_deref().unwrap_or_default()
    }

    pub fn labels(&self) -> Option<&Labels> {
        self.pod.metadata.labels.as_ref()
    }

    pub fn is_deleting(&self) -> bool {
        is_deleting(&self.pod.metadata)
    }

    /// The nomination in the pod's status, which may lag behind the snapshot's.
    pub fn nominated_node(&self) -> Option<&str> {
        self.pod.status.as_ref()?.nominated_node_name.as_deref().filter(|name| !name.is_empty())
    }
}

impl HostPort {
    /// The same port and protocol collide on the same address, or if one of them takes all addresses.
    pub fn collides(&self, other: &Self) -> bool {
        self.port == other.port
            && self.protocol == other.protocol
            && (self.ip == other.ip || self.ip == ALL_ADDRESSES || other.ip == ALL_ADDRESSES)
    }
}

fn spec_of(pod: &Pod) -> &PodSpec {
    static EMPTY: LazyLock<PodSpec> = LazyLock::new(PodSpec::default);
    pod.spec.as_ref().unwrap_or_else(|| &EMPTY)
}

fn host_ports(spec: &PodSpec) -> Vec<HostPort> {
    let sidecars = spec.init_containers.iter().flatten().filter(|init| is_sidecar(init));
    let ports = sidecars.chain(&spec.containers).flat_map(|container| container.ports.iter().flatten());
    let on_host = ports.filter_map(|port| {
        Some(HostPort {
            port: port.host_port.filter(|port| *port > 0)?,
            ip: port.host_ip.as_deref().filter(|ip| !ip.is_empty()).unwrap_or(ALL_ADDRESSES).to_owned(),
            protocol: port.protocol.as_deref().unwrap_or("TCP").to_owned(),
        })
    });
    on_host.collect()
}

fn claims(pod: &ObjectKey, spec: &PodSpec) -> Vec<ClaimUse> {
    let uses = spec.volumes.iter().flatten().filter_map(|volume| {
        let generated = volume.ephemeral.as_ref().map(|_| format!("{}-{}", pod.name, volume.name));
        let name = generated.or_else(|| Some(volume.persistent_volume_claim.as_ref()?.claim_name.clone()))?;
        Some(ClaimUse { key: ObjectKey::new(&pod.namespace, name), is_ephemeral: volume.ephemeral.is_some() })
    });
    let mut uses: Vec<_> = uses.collect();
    uses.sort_by(|a, b| a.key.cmp(&b.key).then(b.is_ephemeral.cmp(&a.is_ephemeral)));
    uses.dedup_by(|a, b| a.key == b.key);
    uses
}
