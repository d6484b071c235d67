//! Applies the network faults of experiments to the lab's hosts.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_faults::{Action, Effect, Job, Traffic, holder, unattended};

use crate::{Host, binary};

/// The lab heals its faults itself.
const LENGTH: Duration = Duration::from_hours(30 * 24);

pub fn job(id: u64, host: &Host, traffic: Traffic, effect: Effect) -> Job {
    job_in(id, host.namespace(), traffic, effect)
}

pub fn job_in(id: u64, namespace: &str, traffic: Traffic, effect: Effect) -> Job {
    let network_namespace = Some(PathBuf::from("/run/netns").join(namespace));
    Job {
        id,
        length: LENGTH,
        action: Action::Network { traffic, effect },
        network_namespace,
        has_ipv6: true,
        processes: Vec::new(),
    }
}

/// Returns when the fault is in force. A delay gets a process, which ends with the fault or with the host.
pub fn inject(job: &Job) -> Result<()> {
    if !matches!(job.action, Action::Network { effect: Effect::Delay { .. }, .. }) {
        return unattended::add_rules(job);
    }
    std::fs::write(file(job), serde_json::to_vec(job)?).context("record the fault")?;
    let mut command = Command::new(binary("lab")?);
    command.arg("hold").arg(file(job)).process_group(0).stdin(Stdio::null());
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let has_begun = BufReader::new(child.stdout.take().expect("it is piped")).lines().next().is_some();
    ensure!(has_begun, "{}", String::from_utf8_lossy(&child.wait_with_output()?.stderr).trim());
    std::thread::spawn(move || child.wait());
    Ok(())
}

pub fn undo(job: &Job) -> Result<()> {
    holder::undo(job, &file(job))
}

fn file(job: &Job) -> PathBuf {
    format!("/run/balsa-lab-fault-{:016x}.json", job.id).into()
}
