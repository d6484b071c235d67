//! Where the members' processor time goes during one round, from the samples of `perf`.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use balsa_lab::Process;

use super::group::Group;
use crate::report::Row;
use crate::sample::Sample;
use crate::spread::Spread;

/// Threads that have one job, by the start of their name. The first match counts.
const THREADS: [(&str, &str); 4] =
    [("log", "raft-log"), ("consensus", "raft"), ("apply", "apply"), ("RocksDB's threads", "rocksdb")];

/// Parts of the threads that serve requests, by words in the symbol or its file. The first match counts.
const PARTS: [(&str, &[&str]); 5] = [
    ("kernel", &["[kernel"]),
    ("store", &["balsa_store::", "rocksdb"]),
    ("HTTP/2 and gRPC", &["h2::", "hyper", "http", "tonic::", "prost::", "bytes::", "balsa_wire::", "tower"]),
    ("tasks", &["tokio", "futures", "mio::", "parking_lot", "vdso"]),
    ("copies, allocation", &["libc.so", "alloc", "_rjem_"]),
];

const COLUMNS: usize = THREADS.len() + PARTS.len() + 1;

pub fn head() -> String {
    let names = THREADS.map(|(name, _)| name).into_iter().chain(PARTS.map(|(name, _)| name));
    let names = names.collect::<Vec<_>>().join(" | ");
    format!(
        "| % of the members' time | µs each | the aim allows | {names} | other |\n{}|",
        "|---".repeat(COLUMNS + 3)
    )
}

/// Runs `round` once more under `perf`, and returns the row's line of the table.
pub fn line(row: &Row, group: &Group, round: impl FnOnce() -> Result<Sample>) -> Result<String> {
    let dir = tempfile::tempdir()?;
    let data = dir.path().join("perf.data");
    let pids: Vec<String> = group.pids().map(|pid| pid.to_string()).collect();
    let mut record = Command::new("perf");
    record.args(["record", "--no-buildid", "--freq=997", "--pid", &pids.join(","), "--output"]).arg(&data);
    let mut perf = Process::start(&mut record, &dir.path().join("perf.log"))
        .context("--profile needs perf, from the Debian package linux-perf")?;
    round()?;
    perf.stop()?;
    let script =
        Command::new("perf").args(["script", "--fields=comm,ip,sym,dso", "--input"]).arg(&data).output()?;
    let mut counts = [0_usize; COLUMNS];
    String::from_utf8_lossy(&script.stdout).lines().for_each(|sample| counts[column(sample)] += 1);
    let total: usize = counts.iter().sum();
    ensure!(total > 0, "perf took no samples; it may need root:\n{}", perf.log_tail(10));
    let shares = counts.map(|count| format!("{:.0}", 100.0 * count as f64 / total as f64)).join(" | ");
    let allowed = allowed_us(row).map_or_else(String::new, |us| format!("{us:.0}"));
    Ok(format!("| {} | {:.0} | {allowed} | {shares} |", row.name, median(&row.ours, |sample| sample.cpu_us)))
}

/// A sample is a line with the thread's name, an address, the symbol and its file.
fn column(sample: &str) -> usize {
    let thread = THREADS.iter().position(|(_, name)| sample.trim_start().starts_with(name));
    let place = sample.trim_start().split_once(' ').map_or("", |(_, place)| place);
    let part = PARTS.iter().position(|(_, words)| words.iter().any(|word| place.contains(word)));
    thread.unwrap_or(THREADS.len() + part.unwrap_or(PARTS.len()))
}

/// The time that the members could take for each operation at the aim.
fn allowed_us(row: &Row) -> Option<f64> {
    let aim: f64 = row.aim.strip_prefix("≥ ")?.parse().ok()?;
    Some(median(&row.theirs, |sample| sample.cpu_us) / aim)
}

fn median(samples: &[Sample], figure: fn(&Sample) -> f64) -> f64 {
    samples.iter().map(figure).collect::<Spread>().median()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_counts_for_its_thread_or_else_for_its_part() {
        let head = head();
        let names: Vec<&str> = head.split('|').map(str::trim).skip(4).collect();
        for (sample, name) in [
            ("        raft-log  ffff81 ext4_sync_file ([kernel.kallsyms])", "log"),
            ("            raft  5581 h2::codec::decode_frame (/bin/balsa)", "consensus"),
            (" tokio-rt-worker  ffff81 tcp_sendmsg ([kernel.kallsyms])", "kernel"),
            (" tokio-rt-worker  5581 h2::codec::decode_frame (/bin/balsa)", "HTTP/2 and gRPC"),
            (" tokio-rt-worker  5581 core::fmt::write (/bin/balsa)", "other"),
        ] {
            assert_eq!(names[column(sample)], name, "{sample}");
        }
    }
}
