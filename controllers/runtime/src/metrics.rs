//! Collects the series of `/metrics`, under upstream's names.
//!
//! The registry belongs to the process: in `balsa up` all ports show the same.

use std::sync::LazyLock;

use balsa_client::QueueEvent;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry};

pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

static METRICS: LazyLock<Metrics> = LazyLock::new(Metrics::new);

pub type Labels = Vec<(&'static str, String)>;
type SeriesReader = Box<dyn Fn() -> Vec<Labels> + Send>;
type PageReader = Box<dyn Fn() -> String + Send>;
type Named<M> = Family<[(&'static str, String); 1], M>;

struct Metrics {
    depth: Named<Gauge>,
    adds: Named<Counter>,
    retries: Named<Counter>,
    waits: Named<Histogram>,
    work: Named<Histogram>,
    leader: Named<Gauge>,
    cluster: Named<Gauge>,
    selinux_conflicts: Family<Labels, Gauge>,
    selinux_reader: Mutex<Option<SeriesReader>>,
    storage_reader: Mutex<Option<PageReader>>,
    registry: Mutex<Registry>,
}

impl Metrics {
    fn new() -> Self {
        fn add<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
            registry.register(name, help, metric.clone());
            metric
        }
        let seconds = || {
            Named::<Histogram>::new_with_constructor(|| Histogram::new(exponential_buckets(1e-8, 10.0, 10)))
        };
        let mut registry = Registry::default();
        let to = &mut registry;
        to.register_collector(Box::new(balsa_base::metrics::process::Process));
        balsa_client::metrics::register(to);
        Self {
            depth: add(to, "workqueue_depth", "Keys that wait", Named::default()),
            adds: add(to, "workqueue_adds", "Keys added", Named::default()),
            retries: add(to, "workqueue_retries", "Keys added again with back-off", Named::default()),
            waits: add(to, "workqueue_queue_duration_seconds", "Time that a key waited", seconds()),
            work: add(to, "workqueue_work_duration_seconds", "Time spent on a key", seconds()),
            leader: add(to, "leader_election_master_status", "1 while the lease is held", Named::default()),
            cluster: add(to, "balsa_cluster_info", "The value of --cluster-name", Named::default()),
            selinux_conflicts: add(
                to,
                "selinux_warning_controller_selinux_volume_conflict",
                "1 while two pods want one volume with different SELinux settings",
                Family::default(),
            ),
            selinux_reader: Mutex::default(),
            storage_reader: Mutex::default(),
            registry: Mutex::new(registry),
        }
    }
}

/// Adds the metrics of another crate to `/metrics`.
pub fn register(add: impl FnOnce(&mut Registry)) {
    add(&mut METRICS.registry.lock());
}

/// The observer of a work queue.
pub fn queue(name: &str) -> impl Fn(QueueEvent) + Send + use<> {
    let (depth, adds, retries) =
        (of(&METRICS.depth, name), of(&METRICS.adds, name), of(&METRICS.retries, name));
    let (waits, work) = (of(&METRICS.waits, name), of(&METRICS.work, name));
    move |event| match event {
        QueueEvent::Added => {
            adds.inc();
            depth.inc();
        }
        QueueEvent::Taken { waited } => {
            depth.dec();
            waits.observe(waited.as_secs_f64());
        }
        QueueEvent::Done { worked } => work.observe(worked.as_secs_f64()),
        QueueEvent::Retried => _ = retries.inc(),
    }
}

pub fn leader(lease: &str) -> Gauge {
    of(&METRICS.leader, lease)
}

pub fn name_cluster(name: &str) {
    of(&METRICS.cluster, name).set(1);
}

/// `read` is called at each scrape.
pub fn read_selinux_conflicts_from(read: impl Fn() -> Vec<Labels> + Send + 'static) {
    *METRICS.selinux_reader.lock() = Some(Box::new(read));
}

/// `read` returns the text of whole families, and is called at each scrape.
pub fn read_storage_from(read: impl Fn() -> String + Send + 'static) {
    *METRICS.storage_reader.lock() = Some(Box::new(read));
}

pub fn text() -> String {
    // The lock is held to the end, so that another scrape cannot clear the series meanwhile.
    let reader = METRICS.selinux_reader.lock();
    METRICS.selinux_conflicts.clear();
    for labels in reader.iter().flat_map(|read| read()) {
        let labels = labels.iter().map(|(name, value)| (*name, label_value(value))).collect();
        METRICS.selinux_conflicts.get_or_create(&labels).set(1);
    }
    let mut text = METRICS.storage_reader.lock().as_ref().map(|read| read()).unwrap_or_default();
    prometheus_client::encoding::text::encode(&mut text, &METRICS.registry.lock())
        .expect("a string takes all");
    text
}

fn of<M: Clone>(family: &Named<M>, name: &str) -> M {
    family.get_or_create(&[("name", label_value(name))]).clone()
}

fn label_value(text: &str) -> String {
    text.replace(['"', '\\', '\n'], "_")
}
