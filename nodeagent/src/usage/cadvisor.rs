//! A snapshot with cAdvisor's series and labels. Pure.
//!
//! Dashboards tell the levels apart by empty labels: a pod's cgroup has no `container` and no `image`, and its sandbox, which
//! carries the network, has no `container`.

use balsa_base::metrics::page::{Label, Page};
use jiff::Timestamp;

use super::cgroup::Figure::{self, *};
use super::snapshot::{PodUsage, Snapshot, Unit};
use crate::host::space::Space;

type Labels<'a> = [Label<'a>; 6];

struct Writer<'a> {
    page: Page,
    snapshot: &'a Snapshot,
    /// Each unit with its labels.
    units: Vec<(Labels<'a>, &'a Unit)>,
}

pub fn render(snapshot: &Snapshot, now: Timestamp) -> String {
    let no_pod = PodUsage::default();
    let mut units = vec![labelled(&no_pod, "", &snapshot.node), labelled(&no_pod, "", &snapshot.all_pods)];
    for pod in snapshot.pods.values() {
        units.extend([labelled(pod, "", &pod.whole), labelled(pod, "", &pod.sandbox)]);
        units.extend(pod.containers.iter().map(|(name, unit)| labelled(pod, name, unit)));
    }
    let mut writer = Writer { page: Page::default(), snapshot, units };
    writer.family("container_last_seen", "Time of this reading", |_| Some(now.as_second() as f64));
    writer.family("container_start_time_seconds", "Time of the start", |it| {
        Some((it.started_nanos / 1_000_000_000) as f64)
    });
    writer.processor();
    writer.memory_and_tasks();
    writer.pressure();
    writer.network();
    writer.disk_traffic();
    writer.disk_space();
    writer.page.into_text()
}

fn labelled<'a>(pod: &'a PodUsage, container: &'a str, unit: &'a Unit) -> (Labels<'a>, &'a Unit) {
    let pairs = [
        ("container", container),
        ("id", &unit.cgroup),
        ("image", &unit.image),
        ("name", &unit.id),
        ("namespace", &pod.namespace),
        ("pod", &pod.name),
    ];
    (pairs, unit)
}

impl Writer<'_> {
    fn family(&mut self, name: &str, help: &str, value: impl Fn(&Unit) -> Option<f64>) {
        self.begin(name, help);
        self.samples(name, &[], value);
    }

    fn begin(&mut self, name: &str, help: &str) {
        self.page.family(name, if name.ends_with("_total") { "counter" } else { "gauge" }, help);
    }

    fn samples(&mut self, name: &str, more: &[Label<'_>], value: impl Fn(&Unit) -> Option<f64>) {
        for (own, value) in self.units.iter().filter_map(|(own, unit)| Some((own, value(unit)?))) {
            self.page.sample(name, &[own.as_slice(), more].concat(), value);
        }
    }

    fn processor(&mut self) {
        let seconds = |figure| move |unit: &Unit| unit.counters.get(figure).map(|nanos| nanos as f64 / 1e9);
        self.begin("container_cpu_usage_seconds_total", "Processor time");
        self.samples("container_cpu_usage_seconds_total", &[("cpu", "total")], seconds(Cpu));
        self.family("container_cpu_user_seconds_total", "Time in user mode", seconds(CpuUser));
        self.family("container_cpu_system_seconds_total", "Time in the kernel", seconds(CpuSystem));
        self.family("container_spec_cpu_period", "CFS period in microseconds", number(Period));
        self.family("container_spec_cpu_shares", "Processor shares", number(Shares));
        for (name, help, figure, unit) in [
            ("container_spec_cpu_quota", "CFS quota in microseconds", Quota, 1.0),
            ("container_cpu_cfs_periods_total", "CFS periods", Periods, 1.0),
            ("container_cpu_cfs_throttled_periods_total", "Throttled CFS periods", ThrottledPeriods, 1.0),
            ("container_cpu_cfs_throttled_seconds_total", "Time spent throttled", Throttled, 1e9),
        ] {
            self.family(name, help, |it| {
                Some(it.counters.get(Quota).and(it.counters.get(figure))? as f64 / unit)
            });
        }
    }

    fn memory_and_tasks(&mut self) {
        for (name, help, figure) in [
            ("container_memory_usage_bytes", "Memory with all caches", Memory),
            ("container_memory_max_usage_bytes", "Peak of memory", MemoryPeak),
            ("container_memory_working_set_bytes", "Memory without inactive file pages", WorkingSet),
            ("container_memory_total_inactive_file_bytes", "Inactive file pages", InactiveFile),
            ("container_memory_rss", "Anonymous memory in bytes", Rss),
            ("container_memory_cache", "Page cache in bytes", Cache),
            ("container_memory_mapped_file", "Mapped files in bytes", MappedFile),
            ("container_memory_swap", "Swap in bytes", Swap),
            ("container_memory_failcnt", "Times that the memory limit was reached", LimitHits),
            ("container_oom_events_total", "Processes killed for lack of memory", OomKills),
            ("container_processes", "Processes", Processes),
            ("container_threads", "Threads", Threads),
        ] {
            self.family(name, help, number(figure));
        }
        for (name, figure) in
            [("container_spec_memory_limit_bytes", MemoryLimit), ("container_threads_max", ThreadLimit)]
        {
            self.family(name, "The limit, or 0 for none", |it| number(figure)(it).or(Some(0.0)));
        }
        self.begin("container_memory_failures_total", "Page faults");
        for (kind, figure) in [("pgfault", Faults), ("pgmajfault", MajorFaults)] {
            let labels = [("failure_type", kind), ("scope", "container")];
            self.samples("container_memory_failures_total", &labels, number(figure));
        }
    }

    fn pressure(&mut self) {
        for (name, resource, kind) in [
            ("container_pressure_cpu_waiting_seconds_total", "cpu", "some"),
            ("container_pressure_cpu_stalled_seconds_total", "cpu", "full"),
            ("container_pressure_memory_waiting_seconds_total", "memory", "some"),
            ("container_pressure_memory_stalled_seconds_total", "memory", "full"),
            ("container_pressure_io_waiting_seconds_total", "io", "some"),
            ("container_pressure_io_stalled_seconds_total", "io", "full"),
        ] {
            self.family(name, "Pressure stall time", |it| {
                Some(it.counters.pressure.get(resource)?.get(kind)?.total as f64 / 1e6)
            });
        }
    }

    fn network(&mut self) {
        let mut family = |name, value: fn(&procfs::net::DeviceStatus) -> u64| {
            self.begin(name, "Counter of a network interface");
            for (own, unit) in &self.units {
                for (interface, counts) in &unit.interfaces {
                    let labels = [own.as_slice(), &[("interface", interface.as_str())]].concat();
                    self.page.sample(name, &labels, value(counts) as f64);
                }
            }
        };
        family("container_network_receive_bytes_total", |it| it.recv_bytes);
        family("container_network_receive_packets_total", |it| it.recv_packets);
        family("container_network_receive_packets_dropped_total", |it| it.recv_drop);
        family("container_network_receive_errors_total", |it| it.recv_errs);
        family("container_network_transmit_bytes_total", |it| it.sent_bytes);
        family("container_network_transmit_packets_total", |it| it.sent_packets);
        family("container_network_transmit_packets_dropped_total", |it| it.sent_drop);
        family("container_network_transmit_errors_total", |it| it.sent_errs);
    }

    fn disk_traffic(&mut self) {
        let names = [
            "container_fs_reads_bytes_total",
            "container_fs_writes_bytes_total",
            "container_fs_reads_total",
            "container_fs_writes_total",
        ];
        for (at, name) in names.into_iter().enumerate() {
            self.begin(name, "Counter of a block device");
            for (own, unit) in &self.units {
                for (number, counts) in &unit.counters.disks {
                    self.page.sample(name, &with_device(own, self.snapshot, number), counts[at] as f64);
                }
            }
        }
    }

    fn disk_space(&mut self) {
        let mut family = |name, help, value: fn(Space) -> u64| {
            self.begin(name, help);
            for (own, unit) in &self.units {
                let Some(space) = unit.disk else { continue };
                let number =
                    if unit.id.is_empty() { &self.snapshot.node_device } else { &self.snapshot.layer_device };
                self.page.sample(name, &with_device(own, self.snapshot, number), value(space) as f64);
            }
        };
        family("container_fs_usage_bytes", "Used space", |it| it.used_bytes);
        family("container_fs_limit_bytes", "Size of the file system", |it| it.capacity_bytes);
        family("container_fs_inodes_free", "Free inodes", |it| it.inodes_free);
        family("container_fs_inodes_total", "Inodes of the file system", |it| it.inodes);
    }
}

fn number(figure: Figure) -> impl Fn(&Unit) -> Option<f64> {
    move |unit| unit.counters.get(figure).map(|count| count as f64)
}

fn with_device<'a>(own: &[Label<'a>], snapshot: &'a Snapshot, number: &'a str) -> Vec<Label<'a>> {
    [own, &[("device", snapshot.device_names.get(number).map_or(number, String::as_str))]].concat()
}
