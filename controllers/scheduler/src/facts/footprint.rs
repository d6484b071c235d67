//! The effect of a pod on the placement of others. The scheduler keeps nothing else of a bound pod.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, key_of, namespace_of, uid_of};
use balsa_controller_runtime::pod::{DISRUPTION_TARGET, condition};
use balsa_machinery::labels::Labels;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodSpec};

use super::disk::Disk;
use super::pod_facts::spec_of;
use super::term::Term;
use crate::index::Anchors;
use crate::interner::Interner;
use crate::resources::{Resources, compared_requests, is_sidecar, requests};

/// Pods are known by uid, since a new pod may take the name of one that is still being bound.
pub type Uid = Arc<str>;

const ALL_ADDRESSES: &str = "0.0.0.0";
/// The reason in a victim's DisruptionTarget condition.
pub const PREEMPTED: &str = "PreemptionByScheduler";

#[derive(Debug)]
pub struct Footprint {
    pub key: ObjectKey,
    pub uid: Uid,
    pub generation: Option<i64>,
    pub priority: i32,
    /// The end of time if the pod has not started.
    pub started: Timestamp,
    pub is_preempted: bool,
    pub cohort: Arc<Cohort>,
    pub requests: Arc<Resources>,
    /// The requests, with a guess for containers that have none.
    pub compared: Arc<Resources>,
    pub host_ports: Box<[HostPort]>,
    pub terms: Box<[Arc<Term>]>,
    /// Each volume claim once.
    pub claims: Box<[ClaimUse]>,
    pub disks: Box<[Disk]>,
    /// The pod's PodGroup.
    pub group: Option<Arc<ObjectKey>>,
    /// Present only if an extender is sent whole victims.
    pub whole: Option<Arc<Pod>>,
}

/// Makes footprints that share their equal parts.
#[derive(Default)]
pub struct Footprints {
    cohorts: Interner<Cohort>,
    resources: Interner<Resources>,
    terms: Interner<Term>,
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

impl Footprints {
    pub fn of(&self, pod: &Pod) -> Footprint {
        let (key, spec) = (key_of(&pod.metadata), spec_of(pod));
        let started = pod.status.as_ref().and_then(|status| status.start_time.as_ref());
        let disruption = condition(pod, DISRUPTION_TARGET).and_then(|target| target.reason.as_deref());
        let group = spec.scheduling_group.as_ref().and_then(|group| group.pod_group_name.as_ref());
        Footprint {
            uid: uid_of(&pod.metadata).into(),
            generation: pod.metadata.generation,
            priority: spec.priority.unwrap_or(0),
            started: started.map_or(Timestamp::MAX, |time| time.0),
            is_preempted: disruption == Some(PREEMPTED),
            cohort: self.cohorts.share(Cohort::of(pod)),
            requests: self.resources.share(requests(pod)),
            compared: self.resources.share(compared_requests(pod)),
            host_ports: host_ports(spec).into(),
            terms: Term::all_of(pod).into_iter().map(|term| self.terms.share(term)).collect(),
            claims: claims(&key, spec).into(),
            disks: spec.volumes.iter().flatten().flat_map(Disk::all_of).collect(),
            group: group.map(|name| Arc::new(ObjectKey::new(&key.namespace, name))),
            whole: None,
            key,
        }
    }
}

impl Footprint {
    pub fn labels(&self) -> Option<&Labels> {
        self.cohort.labels.as_ref()
    }

    pub fn is_deleting(&self) -> bool {
        self.cohort.is_deleting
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

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cohort {
    pub namespace: String,
    pub labels: Option<Labels>,
    pub is_deleting: bool,
}

impl Cohort {
    pub fn of(pod: &Pod) -> Self {
        let meta = &pod.metadata;
        Self {
            namespace: namespace_of(meta).to_owned(),
            labels: meta.labels.clone(),
            is_deleting: is_deleting(meta),
        }
    }

    pub fn anchors(&self) -> Anchors<'_> {
        Some(self.labels.iter().flatten().map(|(key, value)| (key.as_str(), value.as_str())).collect())
    }
}
