//! Delays a pod's outgoing packets in the kernel, if it has netem.
//!
//! A qdisc has no deadline. So netem sits in a band that gets only the packets which the job's expiring rule sends there.

use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use serde_json::Value;

use crate::job::Job;
use crate::rules::{self, unless_missing};

const LINK: &str = "eth0";
const PACKETS_MAX: u32 = 65_536;

/// Returns the nftables statement that delays a packet. `None` means that netem is missing, or that the pod has other links or qdiscs.
pub fn add(job: &Job, latency: Duration, jitter: Duration) -> Result<Option<String>> {
    let (handle, latency, jitter) = (handle(job), latency.as_micros(), jitter.as_micros());
    let is_added = matches!(&qdiscs()?[..], [only] if only["dev"] == LINK && only["kind"] == "noqueue")
        && tc(&format!("add dev {LINK} root handle {handle} prio bands 2 priomap{}", " 0".repeat(16)))
            .is_ok()
        && tc(&format!(
            "add dev {LINK} parent {handle}2 netem limit {PACKETS_MAX} delay {latency}us {jitter}us"
        ))
        .is_ok();
    if is_added {
        Ok(Some(format!("counter name hits meta priority set {handle}2")))
    } else {
        remove(job).map(|()| None)
    }
}

pub fn remove(job: &Job) -> Result<()> {
    if qdiscs()?.iter().any(|one| one["dev"] == LINK && one["kind"] == "prio" && one["handle"] == handle(job))
    {
        tc(&format!("del dev {LINK} root handle {}", handle(job)))?;
    }
    Ok(())
}

/// The kernel assigns handles from 0x8000 on.
fn handle(job: &Job) -> String {
    format!("{:x}:", 0x1000 + job.id % 0x7000)
}

fn qdiscs() -> Result<Vec<Value>> {
    let listed: Vec<Value> = serde_json::from_str(unless_missing(tc("show"))?.as_deref().unwrap_or("[]"))?;
    Ok(listed.into_iter().filter(|one| one["dev"] != "lo").collect())
}

fn tc(line: &str) -> Result<String> {
    rules::run(Command::new("tc").args(["-json", "qdisc"]).args(line.split(' ')))
}
