//! The cluster's names, answered from the stores of services and endpoint slices. No I/O.
//!
//! A name that exists without a record of the asked type is NODATA (no error, no answers, SOA); one that does not
//! exist is NXDOMAIN with SOA. Resolvers walk their search path on both, but cache and report them differently.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use balsa_client::ObjectKey;
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::{Name, Record, RecordType};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};

use super::name::{Question, parse, reversed_address, to_dashed};
use super::records;
use crate::proxy::{BY_ADDRESS, BY_SERVICE, PackedStore};

/// Version of the schema, as `dns-version` tells it.
const SCHEMA_VERSION: &str = "1.1.0";

#[derive(Debug)]
pub enum Answer {
    /// Not our name: ask upstream.
    Foreign,
    /// A service that stands for an outside name: `records` holds the CNAME, the target's records come from upstream.
    External {
        records: Vec<Record>,
        target: Name,
    },
    Ours {
        code: ResponseCode,
        records: Vec<Record>,
        additionals: Vec<Record>,
        authorities: Vec<Record>,
    },
}

pub struct Zone {
    /// `cluster.local`
    pub domain: String,
    /// Where this server answers, for its own address record.
    pub address: IpAddr,
    pub services: PackedStore<Service>,
    pub slices: PackedStore<EndpointSlice>,
}

/// One address of a Service, or of a pod behind it.
struct Host {
    /// Fully qualified, without the final dot.
    name: String,
    address: IpAddr,
    ports: Vec<Port>,
}

#[derive(Clone)]
struct Port {
    name: String,
    protocol: String,
    number: u16,
}

impl Port {
    fn new(name: Option<&str>, protocol: Option<&str>, number: i32) -> Option<Self> {
        Some(Self {
            name: name.unwrap_or_default().to_owned(),
            protocol: protocol.unwrap_or("TCP").to_owned(),
            number: number.try_into().ok()?,
        })
    }
}

impl Zone {
    /// `name` in any case, with or without a final dot.
    pub fn answer(&self, name: &str, record_type: RecordType) -> Answer {
        let lower = name.trim_end_matches('.').to_ascii_lowercase();
        let Some(owner) = records::fully_qualified(&lower) else { return Answer::Foreign };
        if let Some(address) = reversed_address(&lower) {
            return self.reverse(&owner, address, record_type);
        }
        let Some(question) = parse(&lower, &self.domain) else { return Answer::Foreign };
        if !self.is_complete() {
            return plain(ResponseCode::ServFail, Vec::new());
        }
        match question {
            Question::Apex => self.apex(&owner, record_type),
            Question::NameServer => self.addresses(&owner, record_type, [self.address].into()),
            Question::Version => self.some(record_type, vec![records::txt(&owner, SCHEMA_VERSION)]),
            Question::Branch { namespace: None } => self.no_data(),
            Question::Branch { namespace: Some(namespace) } => self.branch(&namespace),
            Question::Pod { address } => self.addresses(&owner, record_type, [address].into()),
            Question::Service { namespace, service } => match self.service(&namespace, &service) {
                Some(found) => self.service_records(&owner, &found, record_type),
                None => self.no_name(),
            },
            Question::Endpoint { namespace, service, host } => {
                let Some(found) = self.service(&namespace, &service) else { return self.no_name() };
                let name = format!("{host}.{}", self.name_of(&found));
                let mut hosts = self.hosts(&found);
                hosts.retain(|known| known.name == name);
                self.host_records(&owner, &hosts, record_type)
            }
            Question::Port { namespace, service, protocol, port } => {
                let Some(found) = self.service(&namespace, &service) else { return self.no_name() };
                let is_asked = |known: &Port| {
                    known.protocol.eq_ignore_ascii_case(&protocol)
                        && port.as_ref().is_none_or(|asked| *asked == known.name)
                };
                let mut targets = self.targets(&found);
                targets.iter_mut().for_each(|target| target.ports.retain(is_asked));
                targets.retain(|target| !target.ports.is_empty());
                self.host_records(&owner, &targets, record_type)
            }
            Question::Unknown => self.no_name(),
        }
    }

    fn service_records(&self, owner: &Name, service: &Arc<Service>, record_type: RecordType) -> Answer {
        if let Some(target) = external_name(service) {
            let found = records::cname(owner, target).zip(records::fully_qualified(target));
            return match found {
                Some((record, target)) => Answer::External { records: vec![record], target },
                None => self.no_data(),
            };
        }
        self.host_records(owner, &self.targets(service), record_type)
    }

    /// A name without hosts does not exist, also that of a headless Service without ready pods.
    fn host_records(&self, owner: &Name, hosts: &[Host], record_type: RecordType) -> Answer {
        if hosts.is_empty() {
            return self.no_name();
        }
        if record_type != RecordType::SRV {
            return self.addresses(owner, record_type, hosts.iter().map(|host| host.address).collect());
        }
        // The addresses of each name and port: a target of two families has one SRV record.
        let mut targets: BTreeMap<(&str, u16), BTreeSet<IpAddr>> = BTreeMap::new();
        for host in hosts {
            for port in &host.ports {
                targets.entry((host.name.as_str(), port.number)).or_default().insert(host.address);
            }
        }
        if targets.is_empty() {
            return self.no_data();
        }
        let count = targets.len();
        let mut answers = Vec::new();
        let mut additionals = Vec::new();
        for ((target, port), addresses) in targets {
            let Some(target) = records::fully_qualified(target) else { continue };
            for additional in addresses.into_iter().map(|address| records::address(&target, address)) {
                if !additionals.contains(&additional) {
                    additionals.push(additional);
                }
            }
            answers.push(records::srv(owner, target, port, count));
        }
        Answer::Ours { code: ResponseCode::NoError, records: answers, additionals, authorities: Vec::new() }
    }

    /// Addresses that we do not know may well be known upstream.
    fn reverse(&self, owner: &Name, address: IpAddr, record_type: RecordType) -> Answer {
        let text = address.to_string();
        let mut names: Vec<String> =
            self.services.by_index(BY_ADDRESS, &text).iter().map(|service| self.name_of(service)).collect();
        for slice in self.slices.by_index(BY_ADDRESS, &text) {
            let Some(service) = crate::proxy::service_of(&slice) else { continue };
            let Some((namespace, service)) = service.split_once('/') else { continue };
            let ready = slice.endpoints.iter().flatten().filter(|endpoint| is_ready(endpoint));
            let hosts = ready.filter(|endpoint| endpoint.addresses.contains(&text));
            names.extend(
                hosts.map(|host| {
                    format!("{}.{service}.{namespace}.svc.{}", host_name(host, &text), self.domain)
                }),
            );
        }
        if names.is_empty() {
            return Answer::Foreign;
        }
        names.sort();
        names.dedup();
        self.some(record_type, names.iter().filter_map(|name| records::ptr(owner, name)).collect())
    }

    fn apex(&self, owner: &Name, record_type: RecordType) -> Answer {
        match record_type {
            RecordType::SOA => self.some(record_type, self.soa().into_iter().collect()),
            RecordType::NS => {
                let server = records::fully_qualified(&format!("ns.dns.{}", self.domain));
                let additionals = server.iter().map(|name| records::address(name, self.address)).collect();
                let records = server.into_iter().map(|name| records::ns(owner, name)).collect();
                Answer::Ours { code: ResponseCode::NoError, records, additionals, authorities: Vec::new() }
            }
            _ => self.no_data(),
        }
    }

    fn branch(&self, namespace: &str) -> Answer {
        if self.services.has_namespace(namespace) { self.no_data() } else { self.no_name() }
    }

    /// The addresses to which the name of a Service leads: its own, or those of its pods if it is headless.
    fn targets(&self, service: &Service) -> Vec<Host> {
        let own = cluster_ips(service);
        if own.is_empty() {
            return self.hosts(service);
        }
        let ports: Vec<Port> = service
            .spec
            .iter()
            .flat_map(|spec| spec.ports.iter().flatten())
            .filter_map(|port| Port::new(port.name.as_deref(), port.protocol.as_deref(), port.port))
            .collect();
        own.into_iter()
            .map(|address| Host { name: self.name_of(service), address, ports: ports.clone() })
            .collect()
    }

    /// Ready endpoints of a service.
    fn hosts(&self, service: &Service) -> Vec<Host> {
        let base = self.name_of(service);
        let meta = &service.metadata;
        let key = format!(
            "{}/{}",
            meta.namespace.as_deref().unwrap_or_default(),
            meta.name.as_deref().unwrap_or_default()
        );
        let slices = self.slices.by_index(BY_SERVICE, &key);
        let mut hosts = Vec::new();
        for slice in slices.iter().filter(|slice| slice.address_type != "FQDN") {
            let ports: Vec<Port> = slice
                .ports
                .iter()
                .flatten()
                .filter_map(|port| Port::new(port.name.as_deref(), port.protocol.as_deref(), port.port?))
                .collect();
            for endpoint in slice.endpoints.iter().flatten().filter(|endpoint| is_ready(endpoint)) {
                hosts.extend(endpoint.addresses.iter().filter_map(|text| {
                    let address = text.parse().ok()?;
                    let name = format!("{}.{base}", host_name(endpoint, text));
                    Some(Host { name, address, ports: ports.clone() })
                }));
            }
        }
        hosts
    }

    fn service(&self, namespace: &str, name: &str) -> Option<Arc<Service>> {
        self.services.get(&ObjectKey { namespace: namespace.to_owned(), name: name.to_owned() })
    }

    fn name_of(&self, service: &Service) -> String {
        let meta = &service.metadata;
        format!(
            "{}.{}.svc.{}",
            meta.name.as_deref().unwrap_or_default(),
            meta.namespace.as_deref().unwrap_or_default(),
            self.domain
        )
    }

    fn addresses(&self, owner: &Name, asked: RecordType, addresses: BTreeSet<IpAddr>) -> Answer {
        self.some(asked, addresses.into_iter().map(|address| records::address(owner, address)).collect())
    }

    /// The records of the asked type, or NODATA if there are none.
    fn some(&self, asked: RecordType, mut records: Vec<Record>) -> Answer {
        records.retain(|record| asked == record.record_type() || asked == RecordType::ANY);
        if records.is_empty() {
            return self.no_data();
        }
        plain(ResponseCode::NoError, records)
    }

    fn no_data(&self) -> Answer {
        self.no(ResponseCode::NoError)
    }

    fn no_name(&self) -> Answer {
        self.no(ResponseCode::NXDomain)
    }

    fn no(&self, code: ResponseCode) -> Answer {
        Answer::Ours {
            code,
            records: Vec::new(),
            additionals: Vec::new(),
            authorities: self.soa().into_iter().collect(),
        }
    }

    /// Before the first listing is in, a missing name means nothing: a no would be cached by clients.
    fn is_complete(&self) -> bool {
        self.services.is_synced() && self.slices.is_synced()
    }

    fn soa(&self) -> Option<Record> {
        let domain = records::fully_qualified(&self.domain)?;
        let server = records::fully_qualified(&format!("ns.dns.{}", self.domain))?;
        let contact = records::fully_qualified(&format!("hostmaster.{}", self.domain))?;
        // The store's revision grows with every change, which is all that a serial must do.
        let serial = (self.services.revision().max(self.slices.revision()) & u64::from(u32::MAX)) as u32;
        Some(records::soa(&domain, server, contact, serial))
    }
}

/// An answer without additional and authority records.
fn plain(code: ResponseCode, records: Vec<Record>) -> Answer {
    Answer::Ours { code, records, additionals: Vec::new(), authorities: Vec::new() }
}

fn external_name(service: &Service) -> Option<&str> {
    let spec = service.spec.as_ref()?;
    if spec.type_.as_deref() != Some("ExternalName") {
        return None;
    }
    spec.external_name.as_deref()
}

/// Empty for headless services.
fn cluster_ips(service: &Service) -> BTreeSet<IpAddr> {
    let texts =
        service.spec.iter().flat_map(|spec| spec.cluster_ips.iter().flatten().chain(&spec.cluster_ip));
    texts.filter_map(|text| text.parse().ok()).collect()
}

fn is_ready(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().and_then(|conditions| conditions.ready).unwrap_or(true)
}

/// The pod's hostname if it has one (StatefulSets), else its address with dashes.
fn host_name(endpoint: &Endpoint, address: &str) -> String {
    match &endpoint.hostname {
        Some(name) if !name.is_empty() => name.to_lowercase(),
        _ => to_dashed(address),
    }
}
