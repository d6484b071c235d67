//! Node ports: the ports of a service that every node answers on.

use std::collections::{BTreeMap, BTreeSet};

use balsa_kinds::kinds::load_balancer::has_health_check;
use balsa_kinds::kinds::service::{has_node_ports, may_have_node_ports};
use balsa_kinds::walk::{int, items, set};
use balsa_schema::error::FieldError;
use serde_json::Value;

use super::holdings::{Held, Holdings};
use super::pool::Bands;
use super::{Allocator, Refusal, owner_of};
use crate::storage::Claims;

const HEALTH_PORT: &str = "/spec/healthCheckNodePort";
const TAKEN: &str = "provided port is already allocated";

/// The ports that a service holds claims on.
pub(super) fn held(service: &Value) -> BTreeSet<u16> {
    let listed = items(service, "/spec/ports").iter().filter_map(|port| int(port, "/nodePort"));
    let health = int(service, HEALTH_PORT);
    listed
        .chain(health)
        .filter(|number| *number != 0)
        .filter_map(|number| u16::try_from(number).ok())
        .collect()
}

pub(super) fn allocate(
    allocator: &Allocator,
    service: &mut Value,
    old: Option<&Value>,
    claims: &mut Claims,
) -> Result<(), Refusal> {
    let before = old.map(held).unwrap_or_default();
    let mut after = BTreeSet::new();
    if may_have_node_ports(service) {
        let used = &allocator.holdings();
        after = Choice { allocator, before: &before, used, is_new: old.is_none(), mine: BTreeMap::new() }
            .fill(service, old)?;
    } else {
        // Validation refuses new node ports here. An earlier release may have stored some.
        after.extend(held(service).intersection(&before));
    }
    let owner = owner_of(service);
    claims.take.extend(after.difference(&before).map(|port| (allocator.port_key(*port), owner.clone())));
    claims.release.extend(before.difference(&after).map(|port| allocator.port_key(*port)));
    Ok(())
}

struct Choice<'a> {
    allocator: &'a Allocator,
    before: &'a BTreeSet<u16>,
    /// By any service, this one's old self included.
    used: &'a Holdings,
    is_new: bool,
    /// The node ports that are taken so far, each with the first port of the service that has it.
    mine: BTreeMap<u16, i64>,
}

impl Choice<'_> {
    fn fill(mut self, service: &mut Value, old: Option<&Value>) -> Result<BTreeSet<u16>, Refusal> {
        self.fill_ports(service)?;
        if has_health_check(service) {
            match int(service, HEALTH_PORT) {
                None => {
                    let number = self.take_free(0)?;
                    set(&mut service["spec"], "healthCheckNodePort", number);
                }
                // Validation refuses a change.
                Some(_) if old.is_some_and(has_health_check) => {}
                Some(number) => self.take_fixed("spec.healthCheckNodePort".to_owned(), number, 0)?,
            }
        }
        Ok(held(service))
    }

    /// In a new service, entries with the same `port` share a node port, such as those of DNS for TCP and UDP.
    fn fill_ports(&mut self, service: &mut Value) -> Result<(), Refusal> {
        let wants_ports = has_node_ports(service);
        let entries = service.pointer_mut("/spec/ports").and_then(Value::as_array_mut);
        let mut entries: Vec<&mut Value> = entries.into_iter().flatten().collect();
        let mut shared = BTreeMap::new();
        // Entries that name their node port come first, so that a free choice cannot take it from them.
        for (index, entry) in entries.iter().enumerate() {
            let port = int(entry, "/port").unwrap_or(0);
            if let Some(number) = int(entry, "/nodePort").filter(|number| *number != 0) {
                self.take_fixed(format!("spec.ports[{index}].nodePort"), number, port)?;
                shared.entry(port).or_insert(number);
            }
        }
        for entry in
            entries.iter_mut().filter(|entry| wants_ports && int(entry, "/nodePort").unwrap_or(0) == 0)
        {
            let port = int(entry, "/port").unwrap_or(0);
            let number = match shared.get(&port).filter(|_| self.is_new) {
                Some(number) => *number,
                None => self.take_free(port)?.into(),
            };
            shared.insert(port, number);
            set(entry, "nodePort", number);
        }
        Ok(())
    }

    /// `port` is the port of the service that gets the node port, or 0 for the health check.
    fn take_fixed(&mut self, field: String, number: i64, port: i64) -> Result<(), Refusal> {
        let refuse = |detail: String| Err(Refusal::Field(FieldError::invalid(field, number, detail)));
        let range = &self.allocator.config.node_ports;
        let wanted = u16::try_from(number).ok();
        let kept = wanted.is_some_and(|wanted| self.before.contains(&wanted));
        let Some(wanted) = wanted.filter(|wanted| kept || range.contains(wanted)) else {
            let (low, high) = (range.start(), range.end());
            return refuse(format!(
                "provided port is not in the valid range. The range of valid ports is {low}-{high}"
            ));
        };
        // Validation refuses a node port that two entries with one protocol share.
        let is_free = match self.mine.get(&wanted) {
            Some(first) => *first == port || !self.is_new && port != 0,
            None => kept || self.is_free(wanted),
        };
        if !is_free {
            return refuse(TAKEN.to_owned());
        }
        self.mine.entry(wanted).or_insert(port);
        Ok(())
    }

    fn take_free(&mut self, port: i64) -> Result<u16, Refusal> {
        let range = &self.allocator.config.node_ports;
        let (low, high) = (*range.start(), *range.end());
        let size = u32::from(high.saturating_sub(low)) + 1;
        let at = |offset: u32| low + u16::try_from(offset).expect("offsets stay below the size of the range");
        let is_free = |offset: u32| {
            let port = at(offset);
            !self.mine.contains_key(&port) && !self.before.contains(&port) && self.is_free(port)
        };
        let offset = Bands::new(size, 32, 128).pick(is_free).ok_or(Refusal::Exhausted("nodePort"))?;
        self.mine.insert(at(offset), port);
        Ok(at(offset))
    }

    fn is_free(&self, port: u16) -> bool {
        !self.used.contains(&Held::Port(port)) && !self.allocator.was_lost(&self.allocator.port_key(port))
    }
}
