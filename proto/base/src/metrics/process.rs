//! Reads the `process_*` metrics from the kernel at each scrape.

use procfs::CurrentSI;
use procfs::process::{LimitValue, Process as Entry};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

#[derive(Debug)]
pub struct Process;

struct Figures {
    cpu_seconds: f64,
    resident_bytes: f64,
    virtual_bytes: f64,
    started_seconds: f64,
    open_files: f64,
    most_files: f64,
}

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        // Nothing is better than zeros where `/proc` cannot be read.
        let Ok(figures) = figures() else { return Ok(()) };
        let cpu = ConstCounter::new(figures.cpu_seconds);
        let help = "Total user and system CPU time spent in seconds";
        cpu.encode(encoder.encode_descriptor("process_cpu_seconds", help, None, cpu.metric_type())?)?;
        let gauges = [
            ("process_resident_memory_bytes", "Resident memory size in bytes", figures.resident_bytes),
            ("process_virtual_memory_bytes", "Virtual memory size in bytes", figures.virtual_bytes),
            ("process_start_time_seconds", "Start time of the process since 1970", figures.started_seconds),
            ("process_open_fds", "Number of open file descriptors", figures.open_files),
            ("process_max_fds", "Maximum number of open file descriptors", figures.most_files),
        ];
        for (name, help, value) in gauges {
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
        }
        Ok(())
    }
}

fn figures() -> procfs::ProcResult<Figures> {
    let entry = Entry::myself()?;
    let stat = entry.stat()?;
    let ticks = |ticks: u64| ticks as f64 / procfs::ticks_per_second() as f64;
    let most = match entry.limits()?.max_open_files.soft_limit {
        LimitValue::Value(most) => most as f64,
        LimitValue::Unlimited => f64::INFINITY,
    };
    Ok(Figures {
        cpu_seconds: ticks(stat.utime + stat.stime),
        resident_bytes: stat.rss as f64 * procfs::page_size() as f64,
        virtual_bytes: stat.vsize as f64,
        started_seconds: procfs::KernelStats::current()?.btime as f64 + ticks(stat.starttime),
        open_files: entry.fd_count()? as f64,
        most_files: most,
    })
}
