//! Reads the CPU time of balsa and its runtime from `/proc`, and counters from `/metrics`.

use std::fs;

use anyhow::Result;
use balsa_lab::Cluster;
use balsa_lab::usage::cpu_seconds;

/// Processor time, in seconds.
#[derive(Clone, Copy)]
pub struct Cpu {
    pub balsa: f64,
    pub containerd: f64,
    /// containerd, the shims, the programs that they ran (runc, CNI plugins) and the containers, which begin as runc.
    pub runtime: f64,
    /// All processes and the kernel.
    pub machine: f64,
}

impl Cpu {
    pub fn read(cluster: &mut Cluster) -> Result<Self> {
        let folder = cluster.data_dir().join("node/runtime/containerd");
        let containerd = fs::read_to_string(folder.join("containerd.pid"))?.parse()?;
        let is_runtime = |pid: u64| {
            fs::read_to_string(format!("/proc/{pid}/cmdline"))
                .is_ok_and(|it| it.contains(&*folder.to_string_lossy()))
        };
        let ticks = fs::read_dir("/proc")?.flatten().filter_map(|entry| {
            let pid = entry.file_name().to_str()?.parse().ok()?;
            let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
            let fields = stat.rsplit_once(')')?.1.split_whitespace();
            let fields: Vec<u64> = fields.map(|field| field.parse().unwrap_or_default()).collect();
            // proc(5): the parent, and the hundredths of a second of the process and of its ended children.
            (is_runtime(pid) || is_runtime(fields[1])).then(|| fields[11..15].iter().sum::<u64>())
        });
        let runtime = ticks.sum::<u64>() as f64 / 100.0;
        Ok(Self {
            balsa: cluster.pids()?.map(cpu_seconds).iter().sum(),
            containerd: cpu_seconds(containerd),
            runtime,
            machine: busy_seconds()?,
        })
    }

    pub fn since(self, before: Self) -> Self {
        Self {
            balsa: self.balsa - before.balsa,
            containerd: self.containerd - before.containerd,
            runtime: self.runtime - before.runtime,
            machine: self.machine - before.machine,
        }
    }
}

fn busy_seconds() -> Result<f64> {
    let stat = fs::read_to_string("/proc/stat")?;
    // proc(5): user, nice, system, idle, iowait, irq and softirq, in hundredths of a second.
    let ticks: Vec<f64> =
        stat.split_whitespace().skip(1).take(7).map(str::parse).collect::<Result<_, _>>()?;
    Ok((ticks.iter().sum::<f64>() - ticks[3] - ticks[4]) / 100.0)
}

pub struct Metrics(pub String);

impl Metrics {
    pub fn of_agent(cluster: &Cluster) -> Result<Self> {
        cluster.kubectl_ok(&["get", "--raw", "/api/v1/nodes/node-1/proxy/metrics"]).map(Self)
    }

    pub fn of_api_server(cluster: &Cluster) -> Result<Self> {
        cluster.kubectl_ok(&["get", "--raw", "/metrics"]).map(Self)
    }

    /// Adds up the series that begin with `name`.
    pub fn sum(&self, name: &str) -> f64 {
        let lines = self.0.lines().filter(|line| line.starts_with(name));
        lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
    }

    pub fn since(&self, before: &Self, name: &str) -> f64 {
        self.sum(name) - before.sum(name)
    }
}
