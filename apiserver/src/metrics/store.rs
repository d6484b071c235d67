//! `etcd_request*`: calls of the store, by what they are about.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use balsa_kinds::kinds;
use parking_lot::RwLock;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use smol_str::SmolStr;

use super::Buckets;
use super::requests::SECONDS;

/// As stock servers name them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    Get,
    List,
    Create,
    Update,
    Delete,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    operation: &'static str,
    group: String,
    resource: String,
}

/// Group and plural by the prefix of their keys.
static RESOURCES: LazyLock<HashMap<SmolStr, (SmolStr, SmolStr)>> = LazyLock::new(|| {
    let stored = kinds::known().all().iter().filter_map(|kind| Some((kind.prefix()?, kind)));
    stored.map(|(prefix, kind)| (prefix.into(), (kind.group.clone(), kind.plural.clone()))).collect()
});

#[derive(Clone)]
pub struct StoreMetrics {
    seconds: Family<Labels, Histogram, Buckets>,
    total: Family<Labels, Counter>,
    errors: Family<Labels, Counter>,
    known: Arc<RwLock<HashMap<(Operation, SmolStr), Series>>>,
}

#[derive(Clone)]
struct Series {
    seconds: Histogram,
    total: Counter,
    errors: Counter,
}

impl Default for StoreMetrics {
    fn default() -> Self {
        StoreMetrics {
            seconds: Family::new_with_constructor(SECONDS),
            total: Family::default(),
            errors: Family::default(),
            known: Arc::default(),
        }
    }
}

impl StoreMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let help = "Time of calls of the store, by operation and resource";
        registry.register("etcd_request_duration_seconds", help, self.seconds.clone());
        registry.register("etcd_requests", "Calls of the store", self.total.clone());
        registry.register("etcd_request_errors", "Calls of the store that failed", self.errors.clone());
    }

    /// `key` without the prefix of all keys.
    pub fn observe(&self, operation: Operation, key: &str, took: Duration, failed: bool) {
        let series = self.series(operation, key);
        series.seconds.observe(took.as_secs_f64());
        series.total.inc();
        if failed {
            series.errors.inc();
        }
    }

    fn series(&self, operation: Operation, key: &str) -> Series {
        let prefix = resource_prefix(key);
        let place = (operation, SmolStr::new(prefix));
        if let Some(series) = self.known.read().get(&place) {
            return series.clone();
        }
        let (group, resource) = match RESOURCES.get(prefix) {
            Some((group, resource)) => (group.to_string(), resource.to_string()),
            // Custom resources are stored under their group and plural.
            None => prefix
                .split_once('/')
                .map_or_else(Default::default, |(group, resource)| (group.to_owned(), resource.to_owned())),
        };
        let operation = match operation {
            Operation::Get => "get",
            Operation::List => "list",
            Operation::Create => "create",
            Operation::Update => "update",
            Operation::Delete => "delete",
        };
        let labels = Labels { operation, group, resource };
        let series = Series {
            seconds: self.seconds.get_or_create_owned(&labels),
            total: self.total.get_or_create_owned(&labels),
            errors: self.errors.get_or_create_owned(&labels),
        };
        self.known.write().entry(place).or_insert(series).clone()
    }
}

/// `pods` of `pods/default/a`; `services/specs` and `example.com/widgets` have two parts. Empty for what is no resource.
fn resource_prefix(key: &str) -> &str {
    let mut slashes = key.match_indices('/').map(|(at, _)| at);
    let first = slashes.next().unwrap_or(key.len());
    if RESOURCES.contains_key(&key[..first]) {
        return &key[..first];
    }
    let both = &key[..slashes.next().unwrap_or(key.len())];
    if RESOURCES.contains_key(both) || key[..first].contains('.') { both } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_tell_the_resource() {
        let rows = [
            ("pods/default/a", "pods"),
            ("pods/", "pods"),
            ("services/specs/default/a", "services/specs"),
            ("example.com/widgets/a", "example.com/widgets"),
            ("health", ""),
            ("balsa/progress", ""),
        ];
        for (key, expect) in rows {
            assert_eq!(resource_prefix(key), expect, "{key}");
        }
    }
}
