//! The entries of one `hosts` directive. No I/O.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use hickory_proto::rr::{Record, RecordType};

use super::is_within_any;
use crate::dns::name::reversed_address;
use crate::dns::records;

/// CoreDNS's default.
const TTL_SECONDS: u32 = 3600;

pub(super) struct Hosts {
    zones: Vec<String>,
    /// The zones in which a missing name is looked up elsewhere.
    pub fallthrough: Vec<String>,
    pub ttl: u32,
    pub has_reverse: bool,
    addresses: HashMap<String, BTreeSet<IpAddr>>,
    names: HashMap<IpAddr, BTreeSet<String>>,
}

impl Hosts {
    pub fn new(zones: Vec<String>) -> Self {
        Self {
            zones,
            fallthrough: Vec::new(),
            ttl: TTL_SECONDS,
            has_reverse: true,
            addresses: HashMap::new(),
            names: HashMap::new(),
        }
    }

    /// Returns false, and adds nothing, if the name is outside the zones.
    pub fn add(&mut self, address: IpAddr, name: &str) -> bool {
        let is_served = is_within_any(name, &self.zones);
        if is_served {
            self.addresses.entry(name.to_owned()).or_default().insert(address);
            self.names.entry(address).or_default().insert(name.to_owned());
        }
        is_served
    }

    /// A name that exists without a record of this type gives an empty list.
    pub fn answer(&self, name: &str, record_type: RecordType) -> Option<Vec<Record>> {
        let owner = records::fully_qualified(name)?;
        let mut found: Vec<Record> = if record_type == RecordType::PTR {
            let names = self.names.get(&reversed_address(name)?).filter(|_| self.has_reverse)?;
            names.iter().filter_map(|name| records::ptr(&owner, name)).collect()
        } else {
            self.addresses.get(name)?.iter().map(|address| records::address(&owner, *address)).collect()
        };
        found.retain(|record| record.record_type() == record_type);
        found.iter_mut().for_each(|record| record.ttl = self.ttl);
        Some(found)
    }

    /// Reverse lookups always fall through.
    pub fn is_final_for(&self, name: &str) -> bool {
        is_within_any(name, &self.zones)
            && !is_within_any(name, &self.fallthrough)
            && reversed_address(name).is_none()
    }
}
