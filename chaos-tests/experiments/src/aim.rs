//! Chooses the pods of a fault or a probe, and says what to do in each. The same pods and seed give the same choice.

use std::net::IpAddr;

use anyhow::{Context, Result, ensure};
use balsa_faults::{Action, Effect, Traffic};
use balsa_machinery::selector::Selector;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::{Pod, Service};

use rand::seq::SliceRandom;

use crate::api::Targets;
use crate::api::fault::Fault;
use crate::api::spec::faults::Labels;
use crate::api::strike::Task;
use crate::limits::PODS_PER_FAULT;

const NONE_FITS: &str = "no running pod fits; static pods and those on the host's network are left out";
const NAMES_SHOWN: usize = 20;

/// The pods of one namespace that can be struck.
pub struct Field {
    /// Sorted by name.
    pods: Vec<Candidate>,
    services: Vec<Service>,
}

#[derive(Debug, PartialEq)]
pub struct Candidate {
    pub name: String,
    pub uid: String,
    pub node: String,
    /// Sidecars come last.
    pub containers: Vec<String>,
    labels: Labels,
    addresses: Vec<String>,
}

pub struct Aimed<'a> {
    pub what: String,
    pub victims: Vec<&'a Candidate>,
    pub shots: Vec<Shot<'a>>,
}

pub struct Shot<'a> {
    pub pod: &'a Candidate,
    pub containers: Vec<String>,
    pub task: Task,
}

impl Field {
    pub fn new(pods: Vec<Pod>, services: Vec<Service>) -> Self {
        let mut pods = Vec::from_iter(pods.into_iter().filter_map(Candidate::of));
        pods.sort_by(|one, other| one.name.cmp(&other.name));
        Self { pods, services }
    }

    pub fn aim(&self, fault: &Fault, seed: u32) -> Result<Aimed<'_>> {
        let (targets, mut victims) = (&fault.targets, self.selected(&fault.targets));
        let mut random = fault.random(seed);
        victims.shuffle(&mut random);
        let of_share = targets.victims.share.map(|share| share.of(victims.len() as u64) as usize);
        victims.truncate(of_share.or(targets.victims.count.map(usize::from)).unwrap_or(usize::MAX));
        victims.sort_by_key(|pod| &pod.name);
        ensure!(!victims.is_empty(), NONE_FITS);
        let mut what = format!("{} {}", fault.verb, names(&victims));
        let shots = match (&fault.task, targets.peer_labels()) {
            (None, _) => Vec::new(),
            (Some(Task::Hold(Action::Network { traffic, effect })), Some(labels)) => {
                let mut peers = self.labelled(labels);
                ensure!(victims.len() <= PODS_PER_FAULT, "it selects more than {PODS_PER_FAULT} pods");
                ensure!(!peers.is_empty(), "at the other end, {NONE_FITS}");
                if peers.iter().any(|peer| !victims.contains(peer)) {
                    peers.retain(|peer| !victims.contains(peer));
                }
                peers.shuffle(&mut random);
                peers.truncate(targets.peers.peer_count.map_or(usize::MAX, usize::from));
                peers.sort_by_key(|pod| &pod.name);
                what += &format!(" {} {}", if traffic.incoming { "from" } else { "to" }, names(&peers));
                self.between([&victims, &peers], traffic, effect)
            }
            (Some(task), _) => victims
                .iter()
                .map(|pod| pod.shots(task, targets.containers.as_deref().unwrap_or_default()))
                .collect::<Result<Vec<_>>>()?
                .into_iter()
                .flatten()
                .collect(),
        };
        ensure!(
            victims.len().max(shots.len()) <= PODS_PER_FAULT,
            "it would strike more than {PODS_PER_FAULT} pods or containers: select fewer"
        );
        Ok(Aimed { what, victims, shots })
    }

    /// The pod that a probe runs in.
    pub fn prober(&self, labels: &Labels, faults: &[Fault]) -> Result<&Candidate> {
        let at_risk = Vec::from_iter(
            faults
                .iter()
                .filter(|fault| fault.strikes_pods())
                .map(|fault| (self.selected(&fault.targets), fault.targets.peer_labels())),
        );
        let risk = |pod: &&Candidate| {
            let is_peer = at_risk.iter().filter_map(|(_, from)| *from).any(|from| pod.has(from));
            (
                at_risk
                    .iter()
                    .any(|(pods, _)| pods.binary_search_by_key(&&pod.name, |pod| &pod.name).is_ok()),
                is_peer,
            )
        };
        self.labelled(labels).into_iter().min_by_key(risk).context(NONE_FITS)
    }

    fn selected(&self, targets: &Targets) -> Vec<&Candidate> {
        let selector = Selector::parse(targets.victims.selector.as_deref().unwrap_or_default());
        let mut pods = self.labelled(&targets.victims.pods.clone().unwrap_or_default());
        pods.retain(|pod| selector.as_ref().is_ok_and(|selector| selector.matches(&pod.labels)));
        pods.retain(|pod| targets.victims.names.as_ref().is_none_or(|names| names.contains(&pod.name)));
        pods
    }

    fn labelled(&self, labels: &Labels) -> Vec<&Candidate> {
        self.pods.iter().filter(|pod| pod.has(labels)).collect()
    }

    /// Packets between pods are struck where they arrive, since the sender may know only a Service's address.
    fn between<'a>(
        &self,
        [victims, peers]: [&[&'a Candidate]; 2],
        traffic: &Traffic,
        effect: &Effect,
    ) -> Vec<Shot<'a>> {
        let arrivals =
            |senders| Traffic { incoming: true, peers: Some(self.addresses(senders)), ..Traffic::default() };
        let sides = [
            traffic.incoming.then(|| (victims, arrivals(peers))),
            (traffic.outgoing && !(traffic.incoming && victims == peers)).then(|| (peers, arrivals(victims))),
            traffic.peers.is_some().then(|| (victims, traffic.clone())),
        ];
        let shots = sides.into_iter().flatten().flat_map(|(pods, traffic)| {
            let task = Task::Hold(Action::Network { traffic, effect: effect.clone() });
            pods.iter().map(move |pod| Shot { pod, containers: Vec::new(), task: task.clone() })
        });
        shots.take(PODS_PER_FAULT + 1).collect()
    }

    /// Includes the Services that lead only to these pods, since their replies carry the Service's address.
    fn addresses(&self, pods: &[&Candidate]) -> Vec<IpNet> {
        let services = self.services.iter().filter_map(|service| {
            let spec = service.spec.as_ref()?;
            let behind = self.labelled(spec.selector.as_ref().filter(|selector| !selector.is_empty())?);
            spec.cluster_ips
                .as_ref()
                .filter(|_| !behind.is_empty() && behind.iter().all(|pod| pods.contains(pod)))
        });
        let all = pods.iter().map(|pod| &pod.addresses).chain(services).flatten();
        all.filter_map(|address| address.parse::<IpAddr>().ok()).map(IpNet::from).collect()
    }
}

impl Candidate {
    fn of(Pod { metadata, spec, status }: Pod) -> Option<Self> {
        let (spec, status) = (spec?, status?);
        let is_static =
            metadata.annotations.is_some_and(|all| all.contains_key("kubernetes.io/config.mirror"));
        if is_static
            || spec.host_network == Some(true)
            || metadata.deletion_timestamp.is_some()
            || status.phase? != "Running"
        {
            return None;
        }
        let sidecars = spec
            .init_containers
            .into_iter()
            .flatten()
            .filter(|one| one.restart_policy.as_deref() == Some("Always"));
        Some(Self {
            name: metadata.name?,
            uid: metadata.uid?,
            node: spec.node_name?,
            containers: spec.containers.into_iter().chain(sidecars).map(|container| container.name).collect(),
            labels: metadata.labels.unwrap_or_default(),
            addresses: status.pod_ips.into_iter().flatten().map(|address| address.ip).collect(),
        })
    }

    fn has(&self, labels: &Labels) -> bool {
        labels.iter().all(|(name, value)| self.labels.get(name) == Some(value))
    }

    pub fn shots(&self, task: &Task, named: &[String]) -> Result<Vec<Shot<'_>>> {
        for name in named {
            ensure!(
                self.containers.contains(name),
                "{} has no container {name:?}, only {}",
                self.name,
                self.containers.join(", ")
            );
        }
        let chosen = if named.is_empty() { &self.containers } else { named };
        let shot =
            |containers: &[String]| Shot { pod: self, containers: containers.to_vec(), task: task.clone() };
        Ok(match task {
            Task::Kill {} | Task::Hold(Action::Pause {}) => vec![shot(chosen)],
            _ => chosen.chunks(1).take(named.len().max(1)).map(shot).collect(),
        })
    }
}

fn names(pods: &[&Candidate]) -> String {
    listing(pods.iter().map(|pod| &pod.name))
}

pub fn listing<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = (names.len() > NAMES_SHOWN).then(|| format!("and {} more", names.len() - NAMES_SHOWN));
    Vec::from_iter(names.take(NAMES_SHOWN).cloned().chain(more)).join(", ")
}
