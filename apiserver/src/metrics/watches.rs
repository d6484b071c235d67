//! What watches send: events, their sizes, and how long the initial state took.

use std::time::Duration;

use balsa_kinds::kinds::Kind;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::Buckets;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    group: String,
    version: String,
    resource: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ListLabels {
    group: String,
    version: String,
    resource: String,
    scope: &'static str,
}

const BYTES: Buckets = Buckets(&[1024.0, 2048.0, 4096.0, 8192.0, 16384.0, 32768.0, 65536.0, 131_072.0]);
const LIST_SECONDS: Buckets =
    Buckets(&[0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 2.0, 4.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 45.0, 60.0]);

#[derive(Clone)]
pub struct WatchMetrics {
    events: Family<Labels, Counter>,
    bytes: Family<Labels, Histogram, Buckets>,
    list_seconds: Family<ListLabels, Histogram, Buckets>,
}

/// Of one watch: looked up when it begins.
#[derive(Clone)]
pub struct Sent {
    events: Counter,
    bytes: Histogram,
    list_seconds: Histogram,
}

impl WatchMetrics {
    pub fn new(registry: &mut Registry) -> WatchMetrics {
        let metrics = WatchMetrics {
            events: Family::default(),
            bytes: Family::new_with_constructor(BYTES),
            list_seconds: Family::new_with_constructor(LIST_SECONDS),
        };
        let registry = registry.sub_registry_with_prefix("apiserver");
        registry.register("watch_events", "Events sent to watches", metrics.events.clone());
        registry.register("watch_events_sizes", "Bytes of events sent to watches", metrics.bytes.clone());
        let help = "Time until a watch has sent the state that it was asked to begin with";
        registry.register("watch_list_duration_seconds", help, metrics.list_seconds.clone());
        metrics
    }

    /// `namespace` and `name` are empty where the watch is about all.
    pub fn begin(&self, kind: &Kind, namespace: &str, name: &str) -> Sent {
        let (group, version, resource) =
            (kind.group.to_string(), kind.version.to_string(), kind.plural.to_string());
        let scope = match (namespace, name) {
            ("", "") => "cluster",
            (_, "") => "namespace",
            _ => "resource",
        };
        let labels = Labels { group: group.clone(), version: version.clone(), resource: resource.clone() };
        let list = ListLabels { group, version, resource, scope };
        Sent {
            events: self.events.get_or_create_owned(&labels),
            bytes: self.bytes.get_or_create_owned(&labels),
            list_seconds: self.list_seconds.get_or_create_owned(&list),
        }
    }
}

impl Sent {
    pub fn event(&self, bytes: usize) {
        self.events.inc();
        self.bytes.observe(bytes as f64);
    }

    pub fn state(&self, took: Duration) {
        self.list_seconds.observe(took.as_secs_f64());
    }
}
