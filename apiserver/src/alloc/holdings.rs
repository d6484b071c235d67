//! The addresses and node ports that the cached services hold. Each state of a service is parsed once.
//!
//! Claims alone do not tell: a stock API server stores none for ports, and people can delete an `IPAddress`.

use std::collections::HashMap;

use serde_json::Value;
use smol_str::SmolStr;

use super::{address, node_port};
use crate::cache::Reader;
use crate::cache::object::object_key;
use crate::cache::track::{Change, Tracker};

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Held {
    Address(SmolStr),
    Port(u16),
}

pub(super) fn held_by(service: &Value) -> Vec<Held> {
    let addresses = address::held(service).into_iter().map(|address| Held::Address(address.into()));
    addresses.chain(node_port::held(service).into_iter().map(Held::Port)).collect()
}

pub(super) struct Holdings {
    services: Tracker,
    by_service: HashMap<SmolStr, Vec<Held>>,
    /// A count, because restored data can have two holders.
    holders: HashMap<Held, usize>,
}

impl Holdings {
    pub(super) fn new() -> Self {
        Self { services: Tracker::new("", "services"), by_service: HashMap::new(), holders: HashMap::new() }
    }

    pub(super) fn contains(&self, held: &Held) -> bool {
        self.holders.contains_key(held)
    }

    pub(super) fn catch_up(&mut self, reader: &dyn Reader) {
        for change in self.services.changes(reader) {
            let released = match change {
                Change::Removed { namespace, name } => self.by_service.remove(&object_key(&namespace, &name)),
                Change::Put(object) => {
                    let all = held_by(&object.value());
                    all.iter().for_each(|held| *self.holders.entry(held.clone()).or_default() += 1);
                    self.by_service.insert(object.key(), all)
                }
            };
            for held in released.into_iter().flatten() {
                if let Some(count @ 2..) = self.holders.remove(&held) {
                    self.holders.insert(held, count - 1);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cache::track::tests::Services;

    #[test]
    fn a_port_is_held_until_its_last_holder_gives_it_up() {
        let (mut services, mut holdings) = (Services::default(), Holdings::new());
        let steps: [(&str, Option<u16>, &[u16]); 5] = [
            ("a/x", Some(1), &[1]),
            ("a/y", Some(1), &[1]),
            ("a/x", Some(2), &[1, 2]),
            ("a/x", Some(2), &[1, 2]),
            ("a/y", None, &[2]),
        ];
        for (key, port, expected) in steps {
            services.set(key, port);
            holdings.catch_up(&services);
            let held: Vec<_> = (1..=2).filter(|port| holdings.contains(&Held::Port(*port))).collect();
            assert_eq!(held, expected, "after {key} got {port:?}");
        }
    }
}
