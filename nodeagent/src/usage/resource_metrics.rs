//! `/metrics/resource`: processor time and memory of the node, its pods and their containers, as metrics-server reads them.
//!
//! Counters carry the time at which they were read: metrics-server makes rates of two of them.
//! Source: kubelet's `metrics/collectors/resource_metrics.go` (names and labels).

use std::collections::BTreeMap;

use balsa_base::metrics::page::{Label, Page};
use balsa_wire::cri as api;
use jiff::Timestamp;

use super::stats;
use crate::pod::label;
use crate::runtime::Runtime;

pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Name, type and help of a family; the order of the answer.
const FAMILIES: [(&str, &str, &str); 8] = [
    ("container_cpu_usage_seconds_total", "counter", "Processor time that the container used, in seconds"),
    ("container_memory_working_set_bytes", "gauge", "Memory that the container needs now, in bytes"),
    ("container_start_time_seconds", "gauge", "When the container was started, in seconds since 1970"),
    ("node_cpu_usage_seconds_total", "counter", "Processor time that the node used, in seconds"),
    ("node_memory_working_set_bytes", "gauge", "Memory that the node needs now, in bytes"),
    ("pod_cpu_usage_seconds_total", "counter", "Processor time that the pod's containers used, in seconds"),
    ("pod_memory_working_set_bytes", "gauge", "Memory that the pod's containers need now, in bytes"),
    ("resource_scrape_error", "gauge", "1 if containers could not be looked at, else 0"),
];

/// One line: family, labels, value, and when it was read.
struct Sample<'a> {
    family: &'static str,
    labels: Vec<Label<'a>>,
    value: f64,
    at: Option<Timestamp>,
}

pub async fn text(runtime: &dyn Runtime) -> String {
    let now = Timestamp::now();
    let mut samples = Vec::new();
    let mut add = |family, value: Option<f64>, at| {
        samples.extend(value.map(|value| Sample { family, labels: Vec::new(), value, at }));
    };
    add("node_cpu_usage_seconds_total", stats::busy().map(|busy| busy.as_secs_f64()), Some(now));
    add("node_memory_working_set_bytes", stats::memory().map(|(used, _)| whole(used)), Some(now));
    let looked = futures::future::try_join(runtime.container_stats(), runtime.list_containers(None)).await;
    add("resource_scrape_error", Some(if looked.is_ok() { 0.0 } else { 1.0 }), None);
    match &looked {
        Ok((stats, containers)) => samples.extend(of_containers(stats, containers)),
        Err(error) => tracing::warn!(%error, "cannot say what containers use"),
    }
    render(&samples)
}

fn of_containers<'a>(stats: &'a [api::ContainerStats], containers: &[api::Container]) -> Vec<Sample<'a>> {
    let mut samples = Vec::new();
    // By namespace and name: time, memory, and when the last of them was read.
    let mut pods: BTreeMap<(&str, &str), (f64, f64, Option<Timestamp>)> = BTreeMap::new();
    // The runtime also lists exited containers. metrics-server drops a pod if one has a start time and no usage.
    for stats in stats.iter().filter(|stats| stats.cpu.is_some() || stats.memory.is_some()) {
        let Some(attributes) = &stats.attributes else { continue };
        let label = |name: &str| attributes.labels.get(name).map_or("", String::as_str);
        let (namespace, pod) = (label(label::POD_NAMESPACE), label(label::POD_NAME));
        let labels =
            vec![("container", label(label::CONTAINER_NAME)), ("namespace", namespace), ("pod", pod)];
        let sum = pods.entry((namespace, pod)).or_default();
        let mut add = |family, value, at| samples.push(Sample { family, labels: labels.clone(), value, at });
        let cpu = stats.cpu.as_ref();
        if let Some((cpu, used)) =
            cpu.and_then(|cpu| Some((cpu, cpu.usage_core_nano_seconds.as_ref()?.value)))
        {
            let (seconds, at) = (whole(used) / 1e9, read_at(cpu.timestamp));
            add("container_cpu_usage_seconds_total", seconds, at);
            (sum.0, sum.2) = (sum.0 + seconds, sum.2.max(at));
        }
        let memory = stats.memory.as_ref();
        if let Some((memory, used)) = memory.and_then(|m| Some((m, m.working_set_bytes.as_ref()?.value))) {
            let at = read_at(memory.timestamp);
            add("container_memory_working_set_bytes", whole(used), at);
            (sum.1, sum.2) = (sum.1 + whole(used), sum.2.max(at));
        }
        let container = containers.iter().find(|container| container.id == attributes.id);
        if let Some(since) = container.and_then(|container| read_at(container.created_at)) {
            add("container_start_time_seconds", since.as_duration().as_secs_f64(), None);
        }
    }
    for ((namespace, pod), (seconds, bytes, at)) in pods {
        let labels = vec![("namespace", namespace), ("pod", pod)];
        let sample = |family, value| Sample { family, labels: labels.clone(), value, at };
        samples.push(sample("pod_cpu_usage_seconds_total", seconds));
        samples.push(sample("pod_memory_working_set_bytes", bytes));
    }
    samples
}

fn render(samples: &[Sample<'_>]) -> String {
    let mut page = Page::default();
    for (family, kind, help) in FAMILIES {
        let mut members = samples.iter().filter(|sample| sample.family == family).peekable();
        if members.peek().is_some() {
            page.family(family, kind, help);
        }
        for Sample { labels, value, at, .. } in members {
            match at {
                Some(at) => page.sample_at(family, labels, *value, *at),
                None => page.sample(family, labels, *value),
            }
        }
    }
    page.into_text()
}

/// None: the runtime does not know.
fn read_at(nanos: i64) -> Option<Timestamp> {
    Timestamp::from_nanosecond(i128::from(nanos)).ok().filter(|_| nanos > 0)
}

/// Exact up to 2^53: a hundred days of processor time in nanoseconds, and any memory.
#[allow(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn whole(number: u64) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn containers_and_their_pod_are_told_with_the_time_of_reading() {
        let labels = [(label::POD_NAMESPACE, "a"), (label::POD_NAME, "p"), (label::CONTAINER_NAME, "main")];
        let stats = api::ContainerStats {
            attributes: Some(api::ContainerAttributes {
                id: "7".into(),
                labels: labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
                ..Default::default()
            }),
            cpu: Some(api::CpuUsage {
                timestamp: 2_000_000_000,
                usage_core_nano_seconds: Some(api::UInt64Value { value: 1_500_000_000 }),
                ..Default::default()
            }),
            memory: Some(api::MemoryUsage {
                timestamp: 3_000_000_000,
                working_set_bytes: Some(api::UInt64Value { value: 4096 }),
                ..Default::default()
            }),
            ..Default::default()
        };
        let container = api::Container { id: "7".into(), created_at: 1_000_000_000, ..Default::default() };
        let text = render(&of_containers(&[stats], &[container]));
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
        let expect = [
            r#"container_cpu_usage_seconds_total{container="main",namespace="a",pod="p"} 1.5 2000"#,
            r#"container_memory_working_set_bytes{container="main",namespace="a",pod="p"} 4096 3000"#,
            r#"container_start_time_seconds{container="main",namespace="a",pod="p"} 1"#,
            r#"pod_cpu_usage_seconds_total{namespace="a",pod="p"} 1.5 3000"#,
            r#"pod_memory_working_set_bytes{namespace="a",pod="p"} 4096 3000"#,
        ];
        assert_eq!(lines, expect);
    }
}
