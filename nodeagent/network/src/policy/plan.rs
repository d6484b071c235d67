//! Turns policies and pods into the connections that are allowed to and from this node's pods, without I/O.
//!
//! A peer or port that cannot be read allows nothing. Source: the API reference of `networking.k8s.io/v1`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use balsa_client::{ObjectKey, Store};
use balsa_machinery::Selector;
use k8s_openapi::api::networking::v1::{IPBlock, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::peer::{Labels, Peer, protocol};
use super::spans::{Blocks, Span, merged};
use crate::limits::POLICY_RULES_PER_NAMESPACE;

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
    /// The namespaces of which some rules were left out.
    pub over_limit: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub struct Side {
    /// These pods get only what is allowed.
    pub isolated: BTreeSet<IpAddr>,
    pub policies: Vec<PolicyRules>,
}

#[derive(Debug)]
pub struct PolicyRules {
    pub key: ObjectKey,
    /// The pods of this node that the policy selects.
    pub subjects: BTreeSet<IpAddr>,
    /// Their number and order depend on the policy alone, not on the pods.
    pub allowed: Vec<Allowance>,
}

#[derive(Debug)]
pub struct Allowance {
    pub peers: Addresses,
    pub ports: Ports,
}

#[derive(Clone, Debug)]
pub enum Addresses {
    Any,
    /// `selection` is the same for all rules with the same selectors.
    Pods {
        selection: String,
        addresses: Arc<BTreeSet<IpAddr>>,
    },
    Blocks(Arc<Blocks>),
}

#[derive(Debug)]
pub enum Ports {
    Any,
    /// There is at least one range.
    Ranges {
        protocol: &'static str,
        ranges: Vec<Span>,
    },
    /// A name may stand for another number in each pod.
    Named(BTreeSet<(IpAddr, &'static str, u16)>),
}

/// The peers and ports of an ingress or egress rule.
type Rule<'a> = (&'a Option<Vec<NetworkPolicyPeer>>, &'a Option<Vec<NetworkPolicyPort>>);

pub fn plan(world: &World) -> Plan {
    let pods = Pods::of(world);
    let mut plan = Plan { dns: world.dns.to_vec(), ..Plan::default() };
    let mut rules_by_namespace = BTreeMap::<String, usize>::new();
    let policies: BTreeMap<_, _> =
        world.policies.iter().map(|policy| (ObjectKey::of(&**policy), policy)).collect();
    for (key, policy) in policies {
        let Some(spec) = &policy.spec else { continue };
        let selector = subjects_of(policy);
        let subjects = pods.in_namespace(&key.namespace, &selector).filter(|(_, pod)| pod.node == world.node);
        let subjects: BTreeSet<_> = subjects.map(|(address, _)| *address).collect();
        if subjects.is_empty() {
            continue;
        }
        let ingress: Vec<Rule> =
            spec.ingress.iter().flatten().map(|rule| (&rule.from, &rule.ports)).collect();
        let egress: Vec<Rule> = spec.egress.iter().flatten().map(|rule| (&rule.to, &rule.ports)).collect();
        let sides = [
            ("Ingress", &mut plan.ingress, ingress, Some(&subjects)),
            ("Egress", &mut plan.egress, egress, None),
        ];
        for (kind, side, rules, receivers) in sides {
            if !spec.policy_types.iter().flatten().any(|one| one == kind) {
                continue;
            }
            let count = rules_by_namespace.entry(key.namespace.clone()).or_default();
            let mut all = pods.allowances(&key.namespace, rules, receivers);
            let allowed: Vec<_> = all.by_ref().take(POLICY_RULES_PER_NAMESPACE - *count).collect();
            *count += allowed.len();
            plan.over_limit.extend(all.next().map(|_| key.namespace.clone()));
            side.isolated.extend(&subjects);
            side.policies.push(PolicyRules { key: key.clone(), subjects: subjects.clone(), allowed });
        }
    }
    plan
}

/// Joins the rules that have the same ports, and drops repeated peers. `None` stands for all peers.
fn by_ports<'a>(rules: Vec<Rule<'a>>) -> impl Iterator<Item = (Option<Peers<'a>>, &'a [NetworkPolicyPort])> {
    let mut joined = BTreeMap::new();
    for (peers, ports) in rules {
        let (peers, ports) = (peers.as_deref().unwrap_or_default(), ports.as_deref().unwrap_or_default());
        let (known, _) = joined.entry(json_of(&ports)).or_insert((Some(Peers::default()), ports));
        match known {
            Some(known) if !peers.is_empty() => {
                known.blocks.extend(peers.iter().filter_map(|peer| peer.ip_block.as_ref()));
                let selecting = peers
                    .iter()
                    .filter(|peer| peer.pod_selector.is_some() || peer.namespace_selector.is_some());
                known.selecting.extend(selecting.map(|peer| (json_of(peer), peer)));
            }
            _ => *known = None,
        }
    }
    joined.into_values()
}

#[derive(Default)]
struct Peers<'a> {
    blocks: Vec<&'a IPBlock>,
    /// By their JSON.
    selecting: BTreeMap<String, &'a NetworkPolicyPeer>,
}

fn json_of(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).expect("the types of the API serialize")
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

    /// `receivers` are the pods whose named ports count; without them, those of the peers do.
    fn allowances<'r>(
        &'r self,
        home: &'r str,
        rules: Vec<Rule<'r>>,
        receivers: Option<&'r BTreeSet<IpAddr>>,
    ) -> impl Iterator<Item = Allowance> {
        let pairs = by_ports(rules).flat_map(move |(peers, ports)| {
            self.addresses(home, peers).into_iter().map(move |peers| (peers, ports))
        });
        pairs.flat_map(move |(peers, ports)| {
            let receives = |address: &IpAddr| {
                receivers.map_or_else(|| peers.contains(address), |pods| pods.contains(address))
            };
            let ports = self.ports(ports, receives);
            ports.into_iter().map(move |ports| Allowance { peers: peers.clone(), ports })
        })
    }

    fn addresses(&self, home: &str, peers: Option<Peers>) -> Vec<Addresses> {
        let Some(Peers { blocks, selecting }) = peers else { return vec![Addresses::Any] };
        let blocks =
            (!blocks.is_empty()).then(|| Addresses::Blocks(Arc::new(Blocks::of(blocks.into_iter()))));
        let pods = (!selecting.is_empty()).then(|| Addresses::Pods {
            selection: [home].into_iter().chain(selecting.keys().map(String::as_str)).collect(),
            addresses: Arc::new(
                selecting.values().filter_map(|peer| self.selected(home, peer)).flatten().collect(),
            ),
        });
        blocks.into_iter().chain(pods).collect()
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

    fn ports(&self, ports: &[NetworkPolicyPort], receives: impl Fn(&IpAddr) -> bool) -> Vec<Ports> {
        if ports.is_empty() {
            return vec![Ports::Any];
        }
        let (mut numbered, mut names) = (BTreeMap::<_, Vec<Span>>::new(), BTreeSet::new());
        for port in ports {
            let Some(protocol) = protocol(port.protocol.as_deref()) else { continue };
            let (first, last) = match &port.port {
                None => (0, u16::MAX.into()),
                Some(IntOrString::Int(first)) => (*first, port.end_port.unwrap_or(*first)),
                Some(IntOrString::String(name)) => {
                    names.insert((name.as_str(), protocol));
                    continue;
                }
            };
            if let (Ok(first), Ok(last)) = (u16::try_from(first), u16::try_from(last))
                && first <= last
            {
                numbered.entry(protocol).or_default().push((first.into(), last.into()));
            }
        }
        let named = (!names.is_empty()).then(|| {
            let pods = self.by_namespace.values().flatten().filter(|(address, _)| receives(address));
            let ports = pods.flat_map(|(address, pod)| pod.ports.iter().map(move |port| (*address, port)));
            let ports = ports.filter(|(_, port)| names.contains(&(port.name.as_str(), port.protocol)));
            Ports::Named(ports.map(|(address, port)| (address, port.protocol, port.number)).collect())
        });
        let numbered =
            numbered.into_iter().map(|(protocol, ranges)| Ports::Ranges { protocol, ranges: merged(ranges) });
        numbered.chain(named).collect()
    }
}

impl Side {
    /// The isolated pods that no policy lets reach this port.
    pub fn shut_out(&self, address: IpAddr, protocol: &'static str, port: u16) -> BTreeSet<IpAddr> {
        let opens =
            |one: &Allowance| one.peers.contains(&address) && one.ports.contains(address, protocol, port);
        let opening = self.policies.iter().filter(|policy| policy.allowed.iter().any(opens));
        &self.isolated - &opening.flat_map(|policy| &policy.subjects).copied().collect()
    }
}

impl Ports {
    fn contains(&self, address: IpAddr, protocol: &'static str, port: u16) -> bool {
        match self {
            Self::Any => true,
            Self::Ranges { protocol: own, ranges } => {
                *own == protocol && ranges.iter().any(|(first, last)| (*first..=*last).contains(&port.into()))
            }
            Self::Named(ports) => ports.contains(&(address, protocol, port)),
        }
    }
}

impl Addresses {
    fn contains(&self, address: &IpAddr) -> bool {
        match self {
            Self::Any => true,
            Self::Pods { addresses, .. } => addresses.contains(address),
            Self::Blocks(blocks) => blocks.contains(*address),
        }
    }
}
