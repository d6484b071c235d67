//! Records the series of `/metrics` under upstream's names.
//! The registry belongs to the process.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use balsa_wire::cri::{Container, ContainerState, PodSandbox, PodSandboxState};
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, PodStatus};
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry};

use crate::host::capacity::Capacity;
use crate::pod::facts::{self, Pods};

pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The default of Prometheus, in seconds.
pub const DEFAULT_BUCKETS: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
const START_BUCKETS: [f64; 15] =
    [0.5, 1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 20.0, 30.0, 60.0, 120.0, 600.0, 3600.0];
const VOLUME_BUCKETS: [f64; 13] =
    [0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 15.0, 25.0, 50.0, 120.0, 300.0, 600.0];
const EVICTION_SIGNALS: [&str; 8] = [
    "memory.available",
    "allocatableMemory.available",
    "nodefs.available",
    "nodefs.inodesFree",
    "imagefs.available",
    "imagefs.inodesFree",
    "pid.available",
    STORAGE_LIMIT_SIGNAL,
];
/// A pod has used more ephemeral storage than one of its limits allows.
pub(crate) const STORAGE_LIMIT_SIGNAL: &str = "ephemeralpodfs.limit";
const CONTAINER_STATES: [(ContainerState, &str); 4] = [
    (ContainerState::ContainerCreated, "created"),
    (ContainerState::ContainerRunning, "running"),
    (ContainerState::ContainerExited, "exited"),
    (ContainerState::ContainerUnknown, "unknown"),
];

static METRICS: LazyLock<Metrics> = LazyLock::new(Metrics::new);

type Labelled<M> = Family<[(&'static str, &'static str); 1], M>;

struct Metrics {
    node_name: Family<[(&'static str, String); 1], Gauge>,
    cores: Gauge,
    memory: Gauge,
    memory_min: Gauge,
    memory_low: Gauge,
    active_pods: Labelled<Gauge>,
    running_pods: Gauge,
    containers: Labelled<Gauge>,
    terminations: Family<[(&'static str, String); 3], Counter>,
    relist_seconds: Histogram,
    relisted_at: Gauge,
    probe_lateness: Histogram,
    operations: Labelled<Counter>,
    operation_errors: Labelled<Counter>,
    operation_seconds: Labelled<Histogram>,
    relist_intervals: Histogram,
    last_relist: Mutex<Option<Instant>>,
    worker_seconds: Labelled<Histogram>,
    start_seconds: Histogram,
    cgroup_seconds: Labelled<Histogram>,
    volume_seconds: Family<[(&'static str, String); 3], Histogram>,
    volumes: Labelled<Gauge>,
    /// Upstream's names of these counters lack `_total`, which the library leaves out only for a gauge.
    evictions: Labelled<Gauge>,
    renewal_errors: [Gauge; 2],
    /// Families without labels, so that a certificate that is not rotated has no series.
    certificate_seconds: [Family<[(&'static str, &'static str); 0], Gauge>; 2],
    registry: Registry,
}

/// A certificate that the agent rotates.
#[derive(Clone, Copy)]
pub(crate) enum Certificate {
    Client,
    Server,
}

/// One pod's part of `volume_manager_total_volumes`.
#[derive(Default)]
pub(crate) struct VolumeCount {
    desired: i64,
    actual: i64,
}

impl VolumeCount {
    pub fn set(&mut self, desired: usize, actual: usize) {
        let states = [
            ("desired_state_of_world", &mut self.desired, desired),
            ("actual_state_of_world", &mut self.actual, actual),
        ];
        for (state, counted, count) in states {
            METRICS.volumes.get_or_create(&[("state", state)]).inc_by(count as i64 - *counted);
            *counted = count as i64;
        }
    }
}

impl Drop for VolumeCount {
    fn drop(&mut self) {
        self.set(0, 0);
    }
}

impl Metrics {
    fn new() -> Self {
        fn add<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
            registry.register(name, help, metric.clone());
            metric
        }
        let mut registry = Registry::default();
        let to = &mut registry;
        balsa_network::metrics::register(to);
        balsa_client::metrics::register(to);
        to.register_collector(Box::new(balsa_base::metrics::process::Process));
        let seconds = || Labelled::<Histogram>::new_with_constructor(|| Histogram::new(DEFAULT_BUCKETS));
        let evictions = Labelled::<Gauge>::default();
        for signal in EVICTION_SIGNALS {
            // At zero, so that a rate sees the first eviction.
            evictions.get_or_create_owned(&[("eviction_signal", signal)]);
        }
        Self {
            node_name: add(to, "kubelet_node_name", "The name of this node", Family::default()),
            cores: add(to, "machine_cpu_cores", "Logical processors", Gauge::default()),
            memory: add(to, "machine_memory_bytes", "Installed memory", Gauge::default()),
            memory_min: add(
                to,
                "kubelet_memory_qos_node_memory_min_bytes",
                "Memory protected for Guaranteed pods",
                Gauge::default(),
            ),
            memory_low: add(
                to,
                "kubelet_memory_qos_node_memory_low_bytes",
                "Memory protected for Burstable pods",
                Gauge::default(),
            ),
            active_pods: add(to, "kubelet_active_pods", "Pods of this node", Family::default()),
            running_pods: add(to, "kubelet_running_pods", "Pods with a ready sandbox", Gauge::default()),
            containers: add(to, "kubelet_running_containers", "Containers by state", Family::default()),
            terminations: add(
                to,
                "kubelet_terminated_containers",
                "Containers that have ended",
                Family::default(),
            ),
            relist_seconds: add(
                to,
                "kubelet_pleg_relist_duration_seconds",
                "Time to list the runtime's pods",
                Histogram::new(DEFAULT_BUCKETS),
            ),
            relisted_at: add(to, "kubelet_pleg_last_seen_seconds", "Last good relist", Gauge::default()),
            probe_lateness: add(
                to,
                "kubelet_probe_lateness_seconds",
                "Time from when a probe was due until it began",
                Histogram::new(DEFAULT_BUCKETS),
            ),
            operations: add(to, "kubelet_runtime_operations", "Calls of the runtime", Family::default()),
            operation_errors: add(to, "kubelet_runtime_operations_errors", "Failed calls", Family::default()),
            operation_seconds: add(
                to,
                "kubelet_runtime_operations_duration_seconds",
                "Time of a call of the runtime",
                Labelled::<Histogram>::new_with_constructor(|| {
                    Histogram::new(exponential_buckets(0.005, 2.5, 14))
                }),
            ),
            relist_intervals: add(
                to,
                "kubelet_pleg_relist_interval_seconds",
                "Time between relists",
                Histogram::new(DEFAULT_BUCKETS),
            ),
            last_relist: Mutex::default(),
            worker_seconds: add(
                to,
                "kubelet_pod_worker_duration_seconds",
                "Time to bring a pod up to date",
                seconds(),
            ),
            start_seconds: add(
                to,
                "kubelet_pod_start_duration_seconds",
                "Time from a pod's arrival until it runs",
                Histogram::new(START_BUCKETS),
            ),
            cgroup_seconds: add(
                to,
                "kubelet_cgroup_manager_duration_seconds",
                "Time to change a cgroup",
                seconds(),
            ),
            volume_seconds: add(
                to,
                "storage_operation_duration_seconds",
                "Time to set up a volume",
                Family::<_, Histogram>::new_with_constructor(|| Histogram::new(VOLUME_BUCKETS)),
            ),
            volumes: add(
                to,
                "volume_manager_total_volumes",
                "Volumes that pods want, and have",
                Family::default(),
            ),
            evictions: add(to, "kubelet_evictions", "Evicted pods", evictions),
            renewal_errors: [
                "kubelet_certificate_manager_client_expiration_renew_errors",
                "kubelet_server_expiration_renew_errors",
            ]
            .map(|name| add(to, name, "Failed renewals of the certificate", Gauge::default())),
            certificate_seconds: [
                "kubelet_certificate_manager_client_ttl_seconds",
                "kubelet_certificate_manager_server_ttl_seconds",
            ]
            .map(|name| add(to, name, "Time until the certificate expires", Family::default())),
            registry,
        }
    }
}

pub fn describe_node(name: &str, capacity: Capacity) {
    METRICS.node_name.get_or_create(&[("node", name.to_owned())]).set(1);
    METRICS.cores.set(capacity.cpu_millis / 1000);
    METRICS.memory.set(capacity.memory_bytes);
}

pub(crate) fn protected_memory(guaranteed: u64, burstable: u64) {
    METRICS.memory_min.set(guaranteed.cast_signed());
    METRICS.memory_low.set(burstable.cast_signed());
}

pub fn relisted(sandboxes: &[PodSandbox], containers: &[Container], took: Duration) {
    let ready = sandboxes.iter().filter(|sandbox| sandbox.state() == PodSandboxState::SandboxReady);
    METRICS.running_pods.set(ready.count() as i64);
    for (state, name) in CONTAINER_STATES {
        let count = containers.iter().filter(|container| container.state() == state).count();
        METRICS.containers.get_or_create(&[("container_state", name)]).set(count as i64);
    }
    METRICS.relist_seconds.observe(took.as_secs_f64());
    METRICS.relisted_at.set(jiff::Timestamp::now().as_second());
    if let Some(last) = METRICS.last_relist.lock().replace(Instant::now()) {
        METRICS.relist_intervals.observe(last.elapsed().as_secs_f64());
    }
}

pub(crate) fn pod_synced(operation: &'static str, took: Duration) {
    METRICS.worker_seconds.get_or_create(&[("operation_type", operation)]).observe(took.as_secs_f64());
}

pub(crate) fn pod_started(took: Duration) {
    METRICS.start_seconds.observe(took.as_secs_f64());
}

pub(crate) fn cgroup_changed(operation: &'static str, took: Duration) {
    METRICS.cgroup_seconds.get_or_create(&[("operation_type", operation)]).observe(took.as_secs_f64());
}

/// `kind` is the volume's field in the pod, such as `configMap`.
pub(crate) fn volume_set_up(kind: String, has_failed: bool, took: Duration) {
    let status = if has_failed { "fail-unknown" } else { "success" };
    let labels = [
        ("operation_name", "volume_mount".to_owned()),
        ("status", status.to_owned()),
        ("volume_plugin", kind),
    ];
    METRICS.volume_seconds.get_or_create(&labels).observe(took.as_secs_f64());
}

pub(crate) fn evicted(signal: &'static str) {
    METRICS.evictions.get_or_create(&[("eviction_signal", signal)]).inc();
}

pub(crate) fn renewal_failed(certificate: Certificate) {
    METRICS.renewal_errors[certificate as usize].inc();
}

pub(crate) fn certificate_expires_in(certificate: Certificate, seconds: i64) {
    METRICS.certificate_seconds[certificate as usize].get_or_create(&[]).set(seconds);
}

/// Counts the containers that have ended between two statuses of a pod.
pub(crate) fn count_terminations(old: &PodStatus, new: &PodStatus) {
    for (container_type, old, new) in [
        ("container", &old.container_statuses, &new.container_statuses),
        ("init_container", &old.init_container_statuses, &new.init_container_statuses),
        ("ephemeral_container", &old.ephemeral_container_statuses, &new.ephemeral_container_statuses),
    ] {
        for end in ends(new).filter(|end| ends(old).all(|known| known.container_id != end.container_id)) {
            let labels = [
                ("container_type", container_type.to_owned()),
                ("exit_code", end.exit_code.to_string()),
                ("reason", end.reason.clone().unwrap_or_default()),
            ];
            METRICS.terminations.get_or_create(&labels).inc();
        }
    }
}

/// The latest end of each container. One that restarts at once has it only in its last state.
fn ends(statuses: &Option<Vec<ContainerStatus>>) -> impl Iterator<Item = &ContainerStateTerminated> {
    statuses
        .iter()
        .flatten()
        .filter_map(|it| it.state.iter().chain(&it.last_state).find_map(|state| state.terminated.as_ref()))
}

pub fn probe_began(late: Duration) {
    METRICS.probe_lateness.observe(late.as_secs_f64());
}

pub fn runtime_called(operation: &'static str, took: Duration, has_failed: bool) {
    let labels = [("operation_type", operation)];
    METRICS.operations.get_or_create(&labels).inc();
    // The series starts at zero, so that a rate sees the first error.
    METRICS.operation_errors.get_or_create(&labels).inc_by(has_failed.into());
    METRICS.operation_seconds.get_or_create(&labels).observe(took.as_secs_f64());
}

pub fn text(pods: &Pods) -> String {
    let static_pods = pods.values().filter(|pod| facts::is_static(pod)).count();
    for (label, count) in [("true", static_pods), ("", pods.len() - static_pods)] {
        METRICS.active_pods.get_or_create(&[("static", label)]).set(count as i64);
    }
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &METRICS.registry)
        .expect("writing to a string cannot fail");
    text
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn each_end_of_a_container_counts_once() {
        let mut old = PodStatus::default();
        for (field, id) in [("state", "a"), ("state", "a"), ("lastState", "a"), ("lastState", "b")] {
            let end = json!({"terminated": {"containerID": id, "exitCode": 77, "reason": "Counted"}});
            let new = from_value(json!({"containerStatuses": [{field: end}]})).unwrap();
            count_terminations(&old, &new);
            old = new;
        }
        let series = r#"kubelet_terminated_containers_total{container_type="container",exit_code="77",reason="Counted"} 2"#;
        assert!(text(&Pods::default()).contains(series));
    }
}
