//! Turns policies and pods into the connections that are allowed to and from this node's pods, without I/O.
//!
//! A peer or port that cannot be read allows nothing. Source: the API reference of `networking.k8s.io/v1`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use balsa_proto::client::{ObjectKey, Store};
use balsa_proto::meta::Selector;
use ipnet::IpNet;
use k8s_openapi::api::networking::v1::{IPBlock, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::peer::{Labels, Peer, protocol};

pub struct World<'a> {
    pub node: &'a str,
    pub policies: &'a [Arc<NetworkPolicy>],
    pub pods: &'a Store<Peer>,
    pub namespaces: &'a Store<Labels>,
    /// The sandboxes of this node, the newest last.
    pub own: &'a [Arc<Peer>],
    /// The addresses at which this node answers DNS.
    pub dns: &'a [IpAddr],
}

#[derive(Debug, Default)]
pub struct Plan {
    pub ingress: Side,
    pub egress: Side,
    pub dns: Vec<IpAddr>,
}

#[derive(Debug, Default)]
pub struct Side {
    /// These pods get only what is allowed.
    pub isolated: BTreeSet<IpAddr>,
    pub allowed: BTreeSet<Allowance>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Allowance {
    pub policy: ObjectKey,
    pub from: Addresses,
    pub to: Addresses,
    pub ports: Ports,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Addresses {
    Any,
    Pods(BTreeSet<IpAddr>),
    Block { range: IpNet, except: Vec<IpNet> },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ports {
    Any,
    /// First and last ports.
    Ranges {
        protocol: &'static str,
        ranges: BTreeSet<(u16, u16)>,
    },
    /// A name may stand for another number in each pod.
    Named(BTreeSet<(IpAddr, &'static str, u16)>),
}

pub fn plan(world: &World) -> Plan {
    let pods = Pods::of(world);
    let mut plan = Plan { dns: world.dns.to_vec(), ..Plan::default() };
    for policy in world.policies {
        let (key, Some(spec)) = (ObjectKey::of(&**policy), &policy.spec) else { continue };
        let selector = subjects_of(policy);
        let subjects = pods.in_namespace(&key.namespace, &selector).filter(|(_, pod)| pod.node == world.node);
        let subjects: BTreeSet<_> = subjects.map(|(address, _)| *address).collect();
        if subjects.is_empty() {
            continue;
        }
        let has = |kind: &str| spec.policy_types.iter().flatten().any(|one| one == kind);
        let own = Addresses::Pods(subjects.clone());
        let allow = |side: &mut Side, from: &Addresses, to: &Addresses, ports: &Option<Vec<_>>| {
            for ports in pods.ports(ports.as_deref().unwrap_or_default(), to) {
                side.allowed.insert(Allowance {
                    policy: key.clone(),
                    from: from.clone(),
                    to: to.clone(),
                    ports,
                });
            }
        };
        if has("Ingress") {
            plan.ingress.isolated.extend(&subjects);
            for rule in spec.ingress.iter().flatten() {
                for from in pods.peers(&key.namespace, rule.from.as_deref().unwrap_or_default()) {
                    allow(&mut plan.ingress, &from, &own, &rule.ports);
                }
            }
        }
        if has("Egress") {
            plan.egress.isolated.extend(&subjects);
            for rule in spec.egress.iter().flatten() {
                for to in pods.peers(&key.namespace, rule.to.as_deref().unwrap_or_default()) {
                    allow(&mut plan.egress, &own, &to, &rule.ports);
                }
            }
        }
    }
    plan
}

pub fn selects(policy: &NetworkPolicy, pod: &Peer) -> bool {
    policy.metadata.namespace.as_ref() == Some(&pod.key.namespace) && subjects_of(policy).matches(&pod.labels)
}

fn subjects_of(policy: &NetworkPolicy) -> Selector {
    selector(policy.spec.as_ref().and_then(|spec| spec.pod_selector.as_ref()))
        .unwrap_or_else(Selector::everything)
}

/// An absent selector selects everything.
fn selector(selector: Option<&LabelSelector>) -> Option<Selector> {
    selector.map_or(Some(Selector::everything()), |selector| Selector::from_label_selector(selector).ok())
}

/// Each address with its one owner.
struct Pods<'a> {
    by_namespace: BTreeMap<String, Vec<(IpAddr, Arc<Peer>)>>,
    namespaces: &'a Store<Labels>,
}

impl<'a> Pods<'a> {
    /// A reused address stands in two statuses for a while, and the younger pod has it. A status that another node
    /// wrote never takes an address from a pod here, which would end that pod's isolation.
    fn of(world: &World<'a>) -> Self {
        let mut pods = world.pods.list();
        pods.sort_by_key(|pod| (pod.node == world.node, pod.created));
        pods.extend(world.own.iter().map(|own| match world.pods.get(&own.key) {
            // Labels may have changed since the start.
            Some(seen) if seen.created == own.created => {
                Arc::new(Peer { labels: seen.labels.clone(), ..Peer::clone(own) })
            }
            _ => own.clone(),
        }));
        pods.push(Arc::new(Peer::cluster_dns(world.dns.to_vec())));
        let mut owners = BTreeMap::new();
        for pod in &pods {
            owners.extend(pod.addresses.iter().map(|address| (*address, pod)));
        }
        let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
        for (address, pod) in owners {
            by_namespace.entry(pod.key.namespace.clone()).or_default().push((address, pod.clone()));
        }
        Self { by_namespace, namespaces: world.namespaces }
    }

    fn in_namespace(&self, name: &str, selector: &Selector) -> impl Iterator<Item = &(IpAddr, Arc<Peer>)> {
        self.by_namespace.get(name).into_iter().flatten().filter(|(_, pod)| selector.matches(&pod.labels))
    }

    fn peers(&self, home: &str, peers: &[NetworkPolicyPeer]) -> Vec<Addresses> {
        if peers.is_empty() {
            return vec![Addresses::Any];
        }
        let pods = peers.iter().filter_map(|peer| self.selected(home, peer)).flatten().collect();
        let blocks = peers.iter().filter_map(|peer| block(peer.ip_block.as_ref()?));
        blocks.chain([Addresses::Pods(pods)]).collect()
    }

    fn selected(&self, home: &str, peer: &NetworkPolicyPeer) -> Option<Vec<IpAddr>> {
        let namespaces = match (&peer.namespace_selector, &peer.pod_selector) {
            (None, None) => return None,
            (None, Some(_)) => vec![home],
            (Some(wanted), _) => {
                let wanted = selector(Some(wanted))?;
                let labels = |name: &str| self.namespaces.get(&ObjectKey::new("", name));
                let names = self.by_namespace.keys().map(String::as_str);
                names.filter(|name| labels(name).is_some_and(|labels| wanted.matches(&labels))).collect()
            }
        };
        let wanted = selector(peer.pod_selector.as_ref())?;
        let pods = namespaces.into_iter().flat_map(|name| self.in_namespace(name, &wanted));
        Some(pods.map(|(address, _)| *address).collect())
    }

    fn ports(&self, ports: &[NetworkPolicyPort], to: &Addresses) -> Vec<Ports> {
        if ports.is_empty() {
            return vec![Ports::Any];
        }
        let (mut numbered, mut named) = (BTreeMap::<_, BTreeSet<_>>::new(), BTreeSet::new());
        for port in ports {
            let Some(protocol) = protocol(port.protocol.as_deref()) else { continue };
            match &port.port {
                None => numbered.entry(protocol).or_default().extend([(0, u16::MAX)]),
                Some(IntOrString::Int(first)) => {
                    let range =
                        u16::try_from(*first).ok().zip(port.end_port.unwrap_or(*first).try_into().ok());
                    numbered.entry(protocol).or_default().extend(range.filter(|(first, last)| first <= last));
                }
                Some(IntOrString::String(name)) => {
                    for (address, pod) in
                        self.by_namespace.values().flatten().filter(|(at, _)| to.contains(at))
                    {
                        let found =
                            pod.ports.iter().filter(|one| one.name == *name && one.protocol == protocol);
                        named.extend(found.map(|one| (*address, protocol, one.number)));
                    }
                }
            }
        }
        let numbered = numbered.into_iter().map(|(protocol, ranges)| Ports::Ranges { protocol, ranges });
        numbered.chain([Ports::Named(named)]).collect()
    }
}

impl Addresses {
    fn contains(&self, address: &IpAddr) -> bool {
        match self {
            Self::Any => true,
            Self::Pods(pods) => pods.contains(address),
            Self::Block { range, except } => {
                range.contains(address) && !except.iter().any(|part| part.contains(address))
            }
        }
    }
}

fn block(block: &IPBlock) -> Option<Addresses> {
    let read = |text: &String| text.parse::<IpNet>().ok().map(|range| range.trunc());
    let range = read(&block.cidr)?;
    let except = block.except.iter().flatten().map(|text| read(text).filter(|part| range.contains(part)));
    Some(Addresses::Block { range, except: IpNet::aggregate(&except.collect::<Option<_>>()?) })
}
