//! Records kube-scheduler's stable metrics, with its names, labels and buckets.
//!
//! They appear when a scheduler first leads.

use std::sync::LazyLock;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use tokio::time::Instant;

type Labelled<const N: usize, M> = Family<[(&'static str, &'static str); N], M>;

struct Metrics {
    attempts: Labelled<2, Counter>,
    attempt_seconds: Labelled<2, Histogram>,
    attempts_per_pod: Labelled<0, Histogram>,
    decision_seconds: Labelled<0, Histogram>,
    pod_seconds: Labelled<0, Histogram>,
    point_seconds: Labelled<3, Histogram>,
    pending: Labelled<1, Gauge>,
    incoming: Labelled<2, Counter>,
    preemptions: Labelled<0, Counter>,
    victims: Labelled<0, Histogram>,
}

static METRICS: LazyLock<Metrics> = LazyLock::new(|| {
    let all = Metrics {
        attempts: Family::default(),
        attempt_seconds: Family::new_with_constructor(|| doubling(0.001, 15)),
        attempts_per_pod: Family::new_with_constructor(|| doubling(1.0, 5)),
        decision_seconds: Family::new_with_constructor(|| doubling(0.001, 15)),
        pod_seconds: Family::new_with_constructor(|| doubling(0.01, 20)),
        point_seconds: Family::new_with_constructor(|| doubling(0.0001, 12)),
        pending: Family::default(),
        incoming: Family::default(),
        preemptions: Family::default(),
        victims: Family::new_with_constructor(|| doubling(1.0, 7)),
    };
    balsa_controller_runtime::metrics::register(|registry| register(&all, registry));
    all
});

/// The end of an attempt, or of one of its extension points.
#[derive(Clone, Copy)]
pub enum Status {
    Success,
    Unschedulable,
    Error,
}

/// The number of waiting pods in each part of the queue.
#[derive(Clone, Copy, Debug, Default)]
pub struct Pending {
    pub active: usize,
    pub backoff: usize,
    pub unschedulable: usize,
    pub gated: usize,
}

/// Times extension points that follow each other.
pub struct Stopwatch {
    profile: &'static str,
    since: Instant,
}

fn register(all: &Metrics, registry: &mut Registry) {
    let to = registry.sub_registry_with_prefix("scheduler");
    to.register("schedule_attempts", "Attempts to place a pod", all.attempts.clone());
    to.register(
        "scheduling_attempt_duration_seconds",
        "Time to decide and bind",
        all.attempt_seconds.clone(),
    );
    to.register("pod_scheduling_attempts", "Attempts that a bound pod took", all.attempts_per_pod.clone());
    to.register(
        "framework_extension_point_duration_seconds",
        "Time of all plugins of a point",
        all.point_seconds.clone(),
    );
    to.register(
        "scheduling_algorithm_duration_seconds",
        "Time to choose a node",
        all.decision_seconds.clone(),
    );
    to.register(
        "pod_scheduling_sli_duration_seconds",
        "Time from a pod's first attempt until it is bound",
        all.pod_seconds.clone(),
    );
    to.register("pending_pods", "Pods that wait", all.pending.clone());
    to.register("queue_incoming_pods", "Pods that entered a queue", all.incoming.clone());
    to.register("preemption_attempts", "Searches for victims", all.preemptions.clone());
    to.register("preemption_victims", "Victims of one preemption", all.victims.clone());
}

/// Shows the metrics without labels as zero.
pub fn begin() {
    METRICS.attempts_per_pod.get_or_create_owned(&[]);
    METRICS.preemptions.get_or_create_owned(&[]);
    METRICS.victims.get_or_create_owned(&[]);
}

/// Counts a pod's attempt, which was its `number`th.
pub fn attempt(profile: &'static str, status: Status, number: u32, took: Duration) {
    let result = match status {
        Status::Success => {
            METRICS.attempts_per_pod.get_or_create(&[]).observe(number.into());
            "scheduled"
        }
        Status::Unschedulable => "unschedulable",
        Status::Error => "error",
    };
    let labels = [("profile", profile), ("result", result)];
    METRICS.attempts.get_or_create(&labels).inc();
    METRICS.attempt_seconds.get_or_create(&labels).observe(took.as_secs_f64());
}

pub fn decided(took: Duration) {
    METRICS.decision_seconds.get_or_create(&[]).observe(took.as_secs_f64());
}

pub fn scheduled(since_first_attempt: Duration) {
    METRICS.pod_seconds.get_or_create(&[]).observe(since_first_attempt.as_secs_f64());
}

pub fn extension_point(profile: &'static str, point: &'static str, status: Status, took: Duration) {
    let status = match status {
        Status::Success => "Success",
        Status::Unschedulable => "Unschedulable",
        Status::Error => "Error",
    };
    let labels = [("extension_point", point), ("profile", profile), ("status", status)];
    METRICS.point_seconds.get_or_create(&labels).observe(took.as_secs_f64());
}

pub fn pending(Pending { active, backoff, unschedulable, gated }: Pending) {
    for (queue, pods) in
        [("active", active), ("backoff", backoff), ("unschedulable", unschedulable), ("gated", gated)]
    {
        METRICS.pending.get_or_create(&[("queue", queue)]).set(pods as i64);
    }
}

pub fn incoming(queue: &'static str, event: &'static str) {
    METRICS.incoming.get_or_create(&[("event", event), ("queue", queue)]).inc();
}

pub fn preemption_attempt() {
    METRICS.preemptions.get_or_create(&[]).inc();
}

pub fn preemption(victims: usize) {
    METRICS.victims.get_or_create(&[]).observe(victims as f64);
}

impl Status {
    pub fn of<T, E>(result: &Result<T, E>) -> Self {
        if result.is_ok() { Self::Success } else { Self::Error }
    }

    pub fn passed(has_passed: bool) -> Self {
        if has_passed { Self::Success } else { Self::Unschedulable }
    }
}

impl Stopwatch {
    pub fn start(profile: &'static str) -> Self {
        Self { profile, since: Instant::now() }
    }

    pub fn lap(&mut self, point: &'static str, status: Status) {
        let began = std::mem::replace(&mut self.since, Instant::now());
        extension_point(self.profile, point, status, self.since - began);
    }
}

fn doubling(first: f64, buckets: u16) -> Histogram {
    Histogram::new(exponential_buckets(first, 2.0, buckets))
}
