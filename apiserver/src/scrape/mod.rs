//! Collects all metrics for `/metrics` and `/metrics/slis`.
//!
//! Figures of the cache and of the process are read at each scrape.

mod objects;

use balsa_base::metrics::process::Process;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::cache::Cache;
use crate::flowcontrol::FlowMetrics;
use crate::metrics::{
    AdmissionMetrics, HealthMetrics, ImpersonationMetrics, Requests, StoreMetrics, WatchMetrics,
};
use crate::scrape::objects::Objects;
use crate::version;

pub struct Metrics {
    registry: Registry,
    slis: Registry,
    pub requests: Requests,
    pub watches: WatchMetrics,
    pub admission: AdmissionMetrics,
    pub flow: FlowMetrics,
    pub health: HealthMetrics,
    pub(crate) impersonation: ImpersonationMetrics,
    pub(crate) rerouted: Family<[(&'static str, String); 4], Counter>,
    storage_bytes: Gauge,
}

/// How a scraper wants it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    Text,
    OpenMetrics,
}

impl Form {
    pub fn content_type(self) -> &'static str {
        match self {
            Form::Text => "text/plain; version=0.0.4; charset=utf-8",
            Form::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }
}

impl Metrics {
    pub fn new(cache: Cache, store: &StoreMetrics) -> Metrics {
        let (mut registry, mut slis) = (Registry::default(), Registry::default());
        let health = HealthMetrics::default();
        health.register(&mut registry);
        health.register(&mut slis);
        store.register(&mut registry);
        let storage = Family::<[(&'static str, &'static str); 1], Gauge>::default();
        let help = "Size of the store's database";
        registry.register("apiserver_storage_size_bytes", help, storage.clone());
        let build = Family::<Vec<(&'static str, String)>, Gauge>::default();
        build.get_or_create(&version::labels()).set(1);
        registry.register("kubernetes_build_info", "Version of the server; always 1", build);
        registry.register_collector(Box::new(Objects(cache)));
        registry.register_collector(Box::new(Process));
        crate::metrics::process_wide::register(&mut registry);
        let rerouted = Family::default();
        registry.register(
            "apiserver_rerouted_request",
            "Requests forwarded to another API server",
            rerouted.clone(),
        );
        Metrics {
            rerouted,
            requests: Requests::new(&mut registry),
            watches: WatchMetrics::new(&mut registry),
            admission: AdmissionMetrics::new(&mut registry),
            flow: FlowMetrics::new(&mut registry),
            health,
            impersonation: ImpersonationMetrics::new(&mut registry),
            storage_bytes: storage.get_or_create_owned(&[("storage_cluster_id", "etcd-0")]),
            registry,
            slis,
        }
    }

    /// For what other parts count.
    pub fn registry(&mut self) -> &mut Registry {
        &mut self.registry
    }

    pub fn set_storage_bytes(&self, bytes: i64) {
        self.storage_bytes.set(bytes);
    }

    /// All metrics.
    pub fn page(&self, form: Form) -> String {
        written(&self.registry, form)
    }

    /// Only this form has the native buckets of histograms.
    pub(crate) fn protobuf_page(&self) -> Option<Vec<u8>> {
        let encoded = prometheus_client::encoding::prometheus_protobuf::encode_to_vec(&self.registry);
        encoded.inspect_err(|error| tracing::warn!(?error, "cannot encode the metrics as protobuf")).ok()
    }

    /// Those that tell whether the server keeps what it promises.
    pub fn slis_page(&self, form: Form) -> String {
        written(&self.slis, form)
    }
}

fn written(registry: &Registry, form: Form) -> String {
    let mut text = String::new();
    encode(&mut text, registry).expect("writing into a String does not fail");
    match form {
        Form::Text => balsa_base::metrics::text::prometheus(&text),
        Form::OpenMetrics => text,
    }
}
