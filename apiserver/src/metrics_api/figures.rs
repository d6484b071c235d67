//! Parses a kubelet's `/metrics/resource`, and computes CPU rates from two such pages.
//!
//! All times come from the node's clock, so clock skew does not affect a rate.

use std::collections::BTreeMap;

use smol_str::SmolStr;

use crate::limits::USAGE_LONGEST_WINDOW;

/// Namespace, pod and container. All are empty for the node itself.
type Key = [SmolStr; 3];

#[derive(Default)]
pub(super) struct Figures(BTreeMap<Key, Point>);

#[derive(Default)]
struct Point {
    started_seconds: f64,
    cpu: Option<Counter>,
    earlier_cpu: Option<Counter>,
    memory_bytes: Option<f64>,
}

#[derive(Clone, Copy)]
struct Counter {
    seconds: f64,
    at_millis: i64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Usage {
    pub nanocores: i64,
    pub memory_bytes: i64,
    pub at_millis: i64,
    pub window_millis: i64,
}

impl Figures {
    /// Skips malformed lines, and containers that do not run.
    pub fn parse(page: &str) -> Self {
        let mut figures = Self::default();
        for line in page.lines() {
            figures.add(line);
        }
        figures.0.retain(|_, point| point.cpu.is_some() && point.memory_bytes.is_some());
        figures
    }

    fn add(&mut self, line: &str) -> Option<()> {
        // These labels hold Kubernetes names, which have no spaces, commas or quotes.
        let mut words = line.split(' ');
        let series = words.next()?;
        let value = words.next()?.parse::<f64>().ok().filter(|value| value.is_finite() && *value >= 0.0)?;
        let (family, labels) = series.split_once('{').unwrap_or((series, ""));
        let label = |name: &str| {
            let quoted = labels.split([',', '}']).find_map(|pair| pair.strip_prefix(name))?;
            Some(SmolStr::new(quoted.trim_matches('"'))).filter(|value| !value.is_empty())
        };
        let (key, figure) = match family.split_once('_')? {
            ("node", figure) => (Key::default(), figure),
            ("container", figure) => ([label("namespace=")?, label("pod=")?, label("container=")?], figure),
            _ => return None,
        };
        let point = self.0.entry(key).or_default();
        match figure {
            "cpu_usage_seconds_total" => {
                let at_millis = words.next()?.parse::<i64>().ok().filter(|at| *at > 0)?;
                point.cpu = Some(Counter { seconds: value, at_millis });
            }
            "memory_working_set_bytes" => point.memory_bytes = Some(value),
            "start_time_seconds" => point.started_seconds = point.started_seconds.max(value),
            _ => {}
        }
        Some(())
    }

    /// Starts the window of each point that has none yet at its reading in `earlier`.
    pub fn since(mut self, earlier: &Self) -> Self {
        for (key, point) in self.0.iter_mut().filter(|(_, point)| point.earlier_cpu.is_none()) {
            let same_run = earlier.0.get(key).filter(|old| old.started_seconds == point.started_seconds);
            let (Some(old), Some(now)) = (same_run, point.cpu) else { continue };
            // An upstream kubelet repeats a reading for up to 15 s, and then the previous window still holds.
            let start = old.cpu.filter(|then| then.at_millis != now.at_millis).or(old.earlier_cpu);
            point.earlier_cpu =
                start.filter(|then| then.at_millis < now.at_millis && then.seconds <= now.seconds);
        }
        self
    }

    /// Starts the window of each young container that has none yet at the container's start.
    ///
    /// Load moves from old pods to new ones. If the old were measured over 15 s and the new over the last second, an autoscaler
    /// would count that load twice.
    pub fn since_start(mut self) -> Self {
        for point in
            self.0.values_mut().filter(|point| point.earlier_cpu.is_none() && point.started_seconds > 0.0)
        {
            let at_millis = (point.started_seconds * 1e3) as i64;
            let age_millis = point.cpu.map_or(0, |now| now.at_millis - at_millis);
            let is_young = (1..USAGE_LONGEST_WINDOW.as_millis() as i64).contains(&age_millis);
            point.earlier_cpu = is_young.then_some(Counter { seconds: 0.0, at_millis });
        }
        self
    }

    pub fn has_all_rates(&self) -> bool {
        self.0.values().all(|point| point.earlier_cpu.is_some())
    }

    pub fn node(&self) -> Option<Usage> {
        self.0.get(&Key::default())?.usage()
    }

    /// `None` if a container has no rate yet: a partial sum would make an autoscaler scale down.
    pub fn containers(&self, namespace: &str, pod: &str) -> Option<Vec<(&str, Usage)>> {
        let first: Key = [namespace, pod, ""].map(SmolStr::new);
        let of_pod = self.0.range(first..).take_while(|(key, _)| key[0] == namespace && key[1] == pod);
        of_pod.map(|(key, point)| Some((key[2].as_str(), point.usage()?))).collect()
    }
}

impl Point {
    fn usage(&self) -> Option<Usage> {
        let (now, then) = (self.cpu?, self.earlier_cpu?);
        let window_millis = now.at_millis - then.at_millis;
        Some(Usage {
            nanocores: ((now.seconds - then.seconds) * 1e12 / window_millis as f64).round() as i64,
            memory_bytes: self.memory_bytes? as i64,
            at_millis: now.at_millis,
            window_millis,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(cpu: &str, started: u8) -> Figures {
        let labels = r#"{container="c",namespace="n",pod="p"}"#;
        Figures::parse(&format!(
            "# HELP container_cpu_usage_seconds_total text\ncontainer_cpu_usage_seconds_total{labels} {cpu}\n\
             container_memory_working_set_bytes{labels} 4.096e+03 1\ncontainer_start_time_seconds{labels} {started}\n\
             container_start_time_seconds{{container=\"exited\",namespace=\"n\",pod=\"p\"}} 1\n"
        ))
    }

    #[test]
    fn a_new_container_is_measured_from_its_start() {
        for (started, nanocores) in [(190, 100_000_000), (1, 1_000_000_000)] {
            let figures = page("1 200000", started).since_start().since(&page("0 199000", started));
            assert_eq!(figures.containers("n", "p").unwrap()[0].1.nanocores, nanocores);
        }
    }

    #[test]
    fn a_rate_needs_two_ordered_readings_of_one_run() {
        let earlier = page("2 2000", 1).since(&page("1 1000", 1));
        for (case, cpu, started, nanocores) in [
            ("later", "3 6000", 1, Some(250_000_000)),
            ("repeated", "2 2000", 1, Some(1_000_000_000)),
            ("restarted", "3 6000", 2, None),
            ("counter reset", "1.5 6000", 1, None),
            ("clock set back", "3 1500", 1, None),
            ("no number", "NaN 6000", 1, None),
            ("no time", "3", 1, None),
            ("huge", "1e300 9223372036854775807", 1, Some(i64::MAX)),
        ] {
            let figures = page(cpu, started).since(&earlier);
            let usage = figures.containers("n", "p").and_then(|mut all| all.pop());
            assert_eq!(usage.map(|(_, usage)| usage.nanocores), nanocores, "{case}");
            assert_eq!(figures.containers("n", "o"), Some(Vec::new()));
        }
    }
}
