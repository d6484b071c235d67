//! Records the series of `/metrics` under upstream's names.
//! The registry belongs to the process.

use std::sync::LazyLock;
use std::time::Duration;

use balsa_wire::cri::{Container, ContainerState, PodSandbox, PodSandboxState};
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, PodStatus};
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
    registry: Registry,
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
