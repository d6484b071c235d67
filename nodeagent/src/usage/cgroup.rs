//! Reads the counters of one cgroup, in either hierarchy. A figure that the kernel lacks, or a limit of `max`, is absent.

use std::collections::BTreeMap;

use serde::Serialize;

use self::Figure::*;
use crate::cgroup::Hierarchy;

/// Times are nanoseconds and memory is bytes. Quota and period are microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Figure {
    Cpu,
    CpuUser,
    CpuSystem,
    NanoCores,
    Periods,
    ThrottledPeriods,
    Throttled,
    Quota,
    Period,
    Shares,
    Memory,
    MemoryPeak,
    MemoryLimit,
    LimitHits,
    WorkingSet,
    InactiveFile,
    Rss,
    Cache,
    MappedFile,
    Swap,
    Faults,
    MajorFaults,
    OomKills,
    Processes,
    Threads,
    ThreadLimit,
}

#[derive(Debug, Default, PartialEq)]
pub struct Counters {
    pub figures: BTreeMap<Figure, u64>,
    /// By `major:minor`: bytes read, bytes written, reads, writes.
    pub disks: BTreeMap<String, [u64; 4]>,
    /// By resource, then by `some` or `full`.
    pub pressure: BTreeMap<&'static str, BTreeMap<String, Stall>>,
}

#[derive(Debug, PartialEq, Serialize)]
pub struct Stall {
    /// Microseconds.
    pub total: u64,
    avg10: f64,
    avg60: f64,
    avg300: f64,
}

/// A file, and for each figure in it the key of its line and a factor. The empty key means the file's first word.
type Source = (&'static str, &'static [(Figure, &'static str, u64)]);

/// `USER_HZ` is 100 on Linux.
const TICK_NANOS: u64 = 10_000_000;
/// cgroup v1 shows "no limit" as a number above this.
const UNLIMITED_BYTES: u64 = 1 << 62;

const BOTH: &[Source] = &[("pids.current", &[(Threads, "", 1)]), ("pids.max", &[(ThreadLimit, "", 1)])];
const V1: &[Source] = &[
    ("cpuacct.usage", &[(Cpu, "", 1)]),
    ("cpuacct.stat", &[(CpuUser, "user", TICK_NANOS), (CpuSystem, "system", TICK_NANOS)]),
    (
        "cpu.stat",
        &[
            (Periods, "nr_periods", 1),
            (ThrottledPeriods, "nr_throttled", 1),
            (Throttled, "throttled_time", 1),
        ],
    ),
    ("cpu.cfs_quota_us", &[(Quota, "", 1)]),
    ("cpu.cfs_period_us", &[(Period, "", 1)]),
    ("cpu.shares", &[(Shares, "", 1)]),
    ("memory.usage_in_bytes", &[(Memory, "", 1)]),
    ("memory.max_usage_in_bytes", &[(MemoryPeak, "", 1)]),
    ("memory.limit_in_bytes", &[(MemoryLimit, "", 1)]),
    ("memory.failcnt", &[(LimitHits, "", 1)]),
    ("memory.oom_control", &[(OomKills, "oom_kill", 1)]),
    (
        "memory.stat",
        &[
            (InactiveFile, "total_inactive_file", 1),
            (Rss, "total_rss", 1),
            (Cache, "total_cache", 1),
            (MappedFile, "total_mapped_file", 1),
            (Swap, "total_swap", 1),
            (Faults, "total_pgfault", 1),
            (MajorFaults, "total_pgmajfault", 1),
        ],
    ),
];
const V2: &[Source] = &[
    (
        "cpu.stat",
        &[
            (Cpu, "usage_usec", 1000),
            (CpuUser, "user_usec", 1000),
            (CpuSystem, "system_usec", 1000),
            (Periods, "nr_periods", 1),
            (ThrottledPeriods, "nr_throttled", 1),
            (Throttled, "throttled_usec", 1000),
        ],
    ),
    ("cpu.max", &[(Quota, "", 1)]),
    ("memory.current", &[(Memory, "", 1)]),
    ("memory.peak", &[(MemoryPeak, "", 1)]),
    ("memory.max", &[(MemoryLimit, "", 1)]),
    ("memory.swap.current", &[(Swap, "", 1)]),
    ("memory.events", &[(LimitHits, "max", 1), (OomKills, "oom_kill", 1)]),
    (
        "memory.stat",
        &[
            (InactiveFile, "inactive_file", 1),
            (Rss, "anon", 1),
            (Cache, "file", 1),
            (MappedFile, "file_mapped", 1),
            (Faults, "pgfault", 1),
            (MajorFaults, "pgmajfault", 1),
        ],
    ),
];

type Files<'a> = &'a dyn Fn(&str) -> String;

/// A missing file is empty. Blocks.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
pub fn file(hierarchy: Hierarchy, group: &str, name: &str) -> String {
    let controller = name.split('.').next().filter(|it| *it != "cgroup").unwrap_or("memory");
    std::fs::read_to_string(hierarchy.group(controller, group).join(name)).unwrap_or_default()
}

impl Counters {
    pub fn get(&self, figure: Figure) -> Option<u64> {
        self.figures.get(&figure).copied()
    }

    /// `None` keeps the value that is known.
    pub fn set(&mut self, figure: Figure, value: Option<u64>) {
        self.figures.extend(value.map(|value| (figure, value)));
    }

    pub fn read(&mut self, hierarchy: Hierarchy, files: Files<'_>) {
        match hierarchy {
            Hierarchy::V1 => self.read_v1(files),
            Hierarchy::V2 => self.read_v2(files),
            Hierarchy::Absent => return,
        }
        self.read_sources(BOTH, files);
        self.set(Processes, Some(files("cgroup.procs").lines().count() as u64));
        self.set(
            WorkingSet,
            self.get(Memory).zip(self.get(InactiveFile)).map(|(all, idle)| all.saturating_sub(idle)),
        );
    }

    fn read_sources(&mut self, sources: &[Source], files: Files<'_>) {
        for (name, figures) in sources {
            let text = files(name);
            for (figure, key, factor) in *figures {
                let value = match *key {
                    "" => text.split_whitespace().next(),
                    key => text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' ')),
                };
                self.set(*figure, value.and_then(|it| it.parse::<u64>().ok()?.checked_mul(*factor)));
            }
        }
    }

    fn read_v1(&mut self, files: Files<'_>) {
        self.read_sources(V1, files);
        self.figures.retain(|figure, value| *figure != MemoryLimit || *value < UNLIMITED_BYTES);
        for (name, at) in
            [("blkio.throttle.io_service_bytes_recursive", 0), ("blkio.throttle.io_serviced_recursive", 2)]
        {
            for line in files(name).lines() {
                if let [device, verb @ ("Read" | "Write"), count] = line.split(' ').collect::<Vec<_>>()[..] {
                    let counts = self.disks.entry(device.to_owned()).or_default();
                    counts[at + usize::from(verb == "Write")] = count.parse().unwrap_or_default();
                }
            }
        }
    }

    fn read_v2(&mut self, files: Files<'_>) {
        self.read_sources(V2, files);
        self.set(Period, files("cpu.max").split_whitespace().nth(1).and_then(|it| it.parse().ok()));
        let weight = files("cpu.weight").trim().parse::<u64>().ok();
        self.set(Shares, weight.map(|weight| 2 + weight.saturating_sub(1) * 262_142 / 9999));
        for (device, line) in files("io.stat").lines().filter_map(|line| line.split_once(' ')) {
            self.disks.insert(
                device.to_owned(),
                ["rbytes=", "wbytes=", "rios=", "wios="].map(|key| field(line, key)),
            );
        }
        for resource in ["cpu", "memory", "io"] {
            for (kind, line) in
                files(&format!("{resource}.pressure")).lines().filter_map(|line| line.split_once(' '))
            {
                let [avg10, avg60, avg300] = ["avg10=", "avg60=", "avg300="].map(|key| field(line, key));
                let stall = Stall { total: field(line, "total="), avg10, avg60, avg300 };
                self.pressure.entry(resource).or_default().insert(kind.to_owned(), stall);
            }
        }
    }
}

fn field<T: std::str::FromStr + Default>(line: &str, key: &str) -> T {
    line.split(' ').find_map(|word| word.strip_prefix(key)?.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(hierarchy: Hierarchy, files: &[(&str, &str)]) -> Counters {
        let mut counters = Counters::default();
        counters.read(hierarchy, &|name| files.iter().filter(|it| it.0 == name).map(|it| it.1).collect());
        counters
    }

    #[test]
    fn both_hierarchies_give_the_same_figures() {
        let v1 = [
            ("cpuacct.usage", "30000000\n"),
            ("cpuacct.stat", "user 2\nsystem 1\n"),
            ("cpu.stat", "throttled_time 5000\n"),
            ("cpu.cfs_quota_us", "-1\n"),
            ("cpu.cfs_period_us", "100000\n"),
            ("cpu.shares", "2\n"),
            ("memory.usage_in_bytes", "900\n"),
            ("memory.limit_in_bytes", "9223372036854771712\n"),
            ("memory.oom_control", "oom_kill_disable 0\noom_kill 3\n"),
            ("memory.stat", "total_cache 300\ntotal_mapped_file 7\ntotal_inactive_file 200\n"),
            (
                "blkio.throttle.io_service_bytes_recursive",
                "8:0 Read 10\n8:0 Write 20\n8:0 Total 30\nTotal 30\n",
            ),
            ("blkio.throttle.io_serviced_recursive", "8:0 Read 1\n8:0 Write 2\n"),
        ];
        let v2 = [
            ("cpu.stat", "usage_usec 30000\nuser_usec 20000\nsystem_usec 10000\nthrottled_usec 5\n"),
            ("cpu.max", "max 100000\n"),
            ("cpu.weight", "1\n"),
            ("memory.current", "900\n"),
            ("memory.max", "max\n"),
            ("memory.events", "oom 9\noom_kill 3\n"),
            ("memory.stat", "file_mapped 7\nfile 300\ninactive_file 200\n"),
            ("io.stat", "8:0 rbytes=10 wbytes=20 rios=1 wios=2 dbytes=0 dios=0\n"),
            ("io.pressure", "some avg10=0.50 avg60=0.00 avg300=0.00 total=42\n"),
        ];
        let (v1, mut v2) = (read(Hierarchy::V1, &v1), read(Hierarchy::V2, &v2));
        assert_eq!(std::mem::take(&mut v2.pressure)["io"]["some"].total, 42);
        assert_eq!(v1, v2);
        assert_eq!([WorkingSet, MemoryLimit, Quota].map(|it| v1.get(it)), [Some(700), None, None]);
    }
}
