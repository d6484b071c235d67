//! `/metrics/probes`. A series lives as long as its pod, so it still shows the failures that restarted a container.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;

use super::page::{Page, labels};
use crate::metrics::DEFAULT_BUCKETS;
use crate::pod::facts::{self, Pods};

/// By container name and probe type.
type OfPod = BTreeMap<(String, &'static str), Tally>;

/// By pod uid. Like the registry of `/metrics`, it belongs to the process.
static TALLIES: Mutex<BTreeMap<String, OfPod>> = Mutex::new(BTreeMap::new());

#[derive(Default, Clone)]
struct Tally {
    results: BTreeMap<&'static str, u64>,
    buckets: [u64; DEFAULT_BUCKETS.len()],
    time: Duration,
}

pub fn count(pod: &Pod, container: &str, probe_type: &'static str, result: &'static str, took: Duration) {
    let mut all = TALLIES.lock();
    let tally = all
        .entry(facts::uid(pod).to_owned())
        .or_default()
        .entry((container.to_owned(), probe_type))
        .or_default();
    *tally.results.entry(result).or_default() += 1;
    tally.time += took;
    for (count, bound) in tally.buckets.iter_mut().zip(DEFAULT_BUCKETS) {
        *count += u64::from(took.as_secs_f64() <= bound);
    }
}

pub fn forget(uid: &str) {
    TALLIES.lock().remove(uid);
}

pub fn text(pods: &Pods) -> String {
    let (mut totals, mut times) = (Page::default(), Page::default());
    totals.family("prober_probe_total", "Probes by result");
    times.typed_family("prober_probe_duration_seconds", "histogram", "Time of a probe");
    for pod in pods.values() {
        let tallies = TALLIES.lock().get(facts::uid(pod)).cloned().unwrap_or_default();
        for ((container, kind), tally) in tallies {
            let own = labels(&[
                ("container", &container),
                ("namespace", facts::namespace(pod)),
                ("pod", facts::name(pod)),
                ("probe_type", kind),
            ]);
            for (result, count) in &tally.results {
                totals.sample(
                    format_args!("{own},{}", labels(&[("pod_uid", facts::uid(pod)), ("result", result)])),
                    count,
                );
            }
            for (count, bound) in tally.buckets.iter().zip(DEFAULT_BUCKETS) {
                times.part("_bucket", format_args!("{own},le=\"{bound}\""), count);
            }
            let count: u64 = tally.results.values().sum();
            times.part("_bucket", format_args!("{own},le=\"+Inf\""), count);
            times.part("_sum", &own, tally.time.as_secs_f64());
            times.part("_count", &own, count);
        }
    }
    totals.text + &times.text
}
