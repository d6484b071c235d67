//! Describes this machine, and reads the CPU and memory use of processes.

use std::fs;

use anyhow::{Context, Result};

/// Processor, cores, memory, kernel, and how busy it is.
pub fn describe() -> String {
    let field = |file: &str, name: &str| {
        let text = fs::read_to_string(file).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with(name)).unwrap_or_default().to_owned();
        line.split_once(':').map(|(_, value)| value.trim().to_owned()).unwrap_or_default()
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    format!(
        "{cores} cores of {}, memory {}, Linux {}, load average {} at the start",
        field("/proc/cpuinfo", "model name"),
        field("/proc/meminfo", "MemTotal"),
        kernel.trim(),
        load.split(' ').next().unwrap_or_default()
    )
}

/// Resident memory of a process, MiB; 0 if it is gone.
pub fn resident_mib(pid: u32) -> f64 {
    status_mib(pid, "VmRSS:")
}

/// The part of it that no file backs.
pub fn anonymous_mib(pid: u32) -> f64 {
    status_mib(pid, "RssAnon:")
}

/// Resident memory of several processes, MiB, with the pages that they share counted once; and the part that no file backs.
pub fn together_mib(pids: &[u32]) -> (f64, f64) {
    let sum = |field| pids.iter().map(|pid| field_mib(&format!("/proc/{pid}/smaps_rollup"), field)).sum();
    (sum("Pss:"), sum("Pss_Anon:"))
}

/// The most that it was since [`forget_peak`], or since the process began.
pub fn peak_mib(pid: u32) -> f64 {
    status_mib(pid, "VmHWM:")
}

pub fn forget_peak(pid: u32) -> Result<()> {
    // proc(5): 5 makes the peak what the process has now.
    fs::write(format!("/proc/{pid}/clear_refs"), "5").context("reset the peak of a process's memory")
}

fn status_mib(pid: u32, field: &str) -> f64 {
    field_mib(&format!("/proc/{pid}/status"), field)
}

fn field_mib(path: &str, field: &str) -> f64 {
    let status = fs::read_to_string(path).unwrap_or_default();
    let kib = status.lines().find_map(|line| line.strip_prefix(field)).unwrap_or_default();
    kib.trim().trim_end_matches(" kB").parse::<f64>().unwrap_or(0.0) / 1024.0
}

/// Processor time that a process has taken, its own and the kernel's for it; 0 if it is gone.
pub fn cpu_seconds(pid: u32) -> f64 {
    // The kernel counts these in hundredths of a second on every Linux.
    const TICKS_PER_SECOND: f64 = 100.0;
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    // The name, second field, may hold blanks; it ends with the last bracket.
    let after_name = stat.rsplit_once(')').map(|(_, rest)| rest).unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<f64>().ok());
    ticks.sum::<f64>() / TICKS_PER_SECOND
}
