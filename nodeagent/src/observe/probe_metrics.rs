//! `/metrics/probes`. A series lives as long as its pod, so it still shows the failures that restarted a container.

use std::collections::BTreeMap;
use std::time::Duration;

use balsa_base::metrics::instrument::Histogram;
use balsa_base::metrics::page::Page;
use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;

use crate::metrics::DEFAULT_BUCKETS;
use crate::pod::facts::{self, Pods};

/// By container name and probe type.
type OfPod = BTreeMap<(String, &'static str), Tally>;

/// By pod uid. Like the registry of `/metrics`, it belongs to the process.
static TALLIES: Mutex<BTreeMap<String, OfPod>> = Mutex::new(BTreeMap::new());

#[derive(Clone)]
struct Tally {
    results: BTreeMap<&'static str, u64>,
    seconds: Histogram,
}

pub fn count(pod: &Pod, container: &str, probe_type: &'static str, result: &'static str, took: Duration) {
    let mut all = TALLIES.lock();
    let tally = all
        .entry(facts::uid(pod).to_owned())
        .or_default()
        .entry((container.to_owned(), probe_type))
        .or_insert_with(|| Tally { results: BTreeMap::new(), seconds: Histogram::new(DEFAULT_BUCKETS) });
    *tally.results.entry(result).or_default() += 1;
    tally.seconds.observe(took.as_secs_f64());
}

pub fn forget(uid: &str) {
    TALLIES.lock().remove(uid);
}

pub fn text(pods: &Pods) -> String {
    let (mut totals, mut times) = (Page::default(), Page::default());
    totals.family("prober_probe_total", "counter", "Probes by result");
    times.family("prober_probe_duration_seconds", "histogram", "Time of a probe");
    for pod in pods.values() {
        let tallies = TALLIES.lock().get(facts::uid(pod)).cloned().unwrap_or_default();
        for ((container, kind), tally) in tallies {
            let own = [
                ("container", container.as_str()),
                ("namespace", facts::namespace(pod)),
                ("pod", facts::name(pod)),
                ("probe_type", kind),
            ];
            for (result, count) in &tally.results {
                let labels = [own.as_slice(), &[("pod_uid", facts::uid(pod)), ("result", *result)]].concat();
                totals.sample("prober_probe_total", &labels, *count as f64);
            }
            times.buckets("prober_probe_duration_seconds", &own, &tally.seconds);
        }
    }
    totals.into_text() + &times.into_text()
}
