//! `--etcd-servers-overrides`: keeps Events or Leases in a store of their own.
//!
//! Each store counts its own revisions, and has its own cache ([`crate::cache::Cache::of`]). Calls about one key find their store
//! by themselves. Ranges and revisions must be asked of [`Store::of`].

use balsa_kinds::kinds::Kind;

use super::{ConnectError, EtcdConfig, Store};
use crate::config_error::ConfigError;

/// One store, and the storage prefixes of its resources.
#[derive(Debug, PartialEq)]
pub(crate) struct Override {
    pub servers: Vec<String>,
    pub prefixes: Vec<&'static str>,
}

impl Override {
    pub fn parse(flag: &str) -> Result<Vec<Override>, ConfigError> {
        let mut overrides: Vec<Override> = Vec::new();
        for item in items(flag, ',') {
            let refused = |expected| ConfigError::Value {
                flag: "--etcd-servers-overrides",
                value: item.to_owned(),
                expected,
            };
            let (resource, servers) = item.split_once('#').unwrap_or((item, ""));
            let mut servers = Vec::from_iter(items(servers, ';').map(str::to_owned));
            servers.sort();
            let prefix = match resource.trim() {
                _ if servers.is_empty() => return Err(refused("of the form GROUP/RESOURCE#URL;URL")),
                "/events" | "events.k8s.io/events" => "events",
                "coordination.k8s.io/leases" => "leases",
                _ => {
                    return Err(refused(
                        "for /events or coordination.k8s.io/leases; other resources share transactions, and must stay in --etcd-servers",
                    ));
                }
            };
            if overrides.iter().any(|other| other.servers != servers && other.prefixes.contains(&prefix)) {
                return Err(refused("the only store of its resource"));
            }
            match overrides.iter_mut().find(|other| other.servers == servers) {
                Some(other) => other.prefixes.push(prefix),
                None => overrides.push(Override { servers, prefixes: vec![prefix] }),
            }
        }
        Ok(overrides)
    }

    /// The prefix and the certificates are those of the main store.
    pub fn config(&self, main: &EtcdConfig) -> EtcdConfig {
        EtcdConfig { servers: self.servers.clone(), ..main.clone() }
    }
}

fn items(list: &str, separator: char) -> impl Iterator<Item = &str> {
    list.split(separator).map(str::trim).filter(|item| !item.is_empty())
}

impl Store {
    /// The other stores encrypt and count like this one, so call this last.
    pub(crate) fn with_overrides(
        self,
        overrides: &[Override],
        connect: impl Fn(&Override) -> Result<Store, ConnectError>,
    ) -> Result<Store, ConnectError> {
        let other = |other: &Override| {
            Ok((
                other.prefixes.clone(),
                Store {
                    at_rest: self.at_rest.clone(),
                    relayed_keys: Some(Default::default()),
                    metrics: self.metrics.clone(),
                    ..connect(other)?
                },
            ))
        };
        Ok(Store { others: overrides.iter().map(other).collect::<Result<_, ConnectError>>()?, ..self })
    }

    /// The main store, then the others in the order of the overrides.
    pub(crate) fn each(&self) -> impl Iterator<Item = &Store> {
        std::iter::once(self).chain(self.others.iter().map(|(_, store)| store))
    }

    /// The store that holds the kind.
    pub(crate) fn of(&self, kind: &Kind) -> &Store {
        self.other(kind.prefix()).unwrap_or(self)
    }

    pub(crate) fn is_overridden(&self, kind: &Kind) -> bool {
        self.other(kind.prefix()).is_some()
    }

    pub(super) fn of_key(&self, key: &str) -> &Store {
        self.other(key.strip_prefix(self.prefix()).and_then(|rest| rest.split('/').next())).unwrap_or(self)
    }

    fn other(&self, prefix: Option<&str>) -> Option<&Store> {
        let prefix = prefix?;
        self.others.iter().find(|(prefixes, _)| prefixes.contains(&prefix)).map(|(_, store)| store)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_share_a_store_and_mistakes_are_named() {
        let both = Override { servers: vec!["a".into(), "b".into()], prefixes: vec!["events", "leases"] };
        assert_eq!(Override::parse("/events#a;b, coordination.k8s.io/leases#b; a;,").unwrap(), [both]);
        for (flag, hint) in [
            ("/events", "of the form"),
            ("/events#a,b", "of the form"),
            ("/pods#a", "must stay in"),
            ("/events#a,events.k8s.io/events#b", "the only store"),
        ] {
            assert!(Override::parse(flag).unwrap_err().to_string().contains(hint), "{flag}");
        }
    }
}
