//! Runs the process that holds a fault, and undoes what such processes left behind.

use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, bail};
use balsa_base::atomic_file;
use balsa_faults::{Action, Job, holder};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::api::strike::{Report, Stage};
use crate::limits::LATENESS;

pub async fn run(
    folder: &Path,
    job: &Job,
    report: &watch::Sender<Report>,
    stop: &CancellationToken,
) -> Result<()> {
    let file = folder.join(format!("{:016x}.json", job.id));
    tokio::fs::create_dir_all(folder).await.context("create the folder for faults")?;
    atomic_file::write_async(&file, &serde_json::to_vec(job)?, atomic_file::PRIVATE)
        .await
        .context("record the fault")?;
    let held = supervise(&file, job, report, stop).await;
    undo(file).await.and(held)
}

/// Undoes the faults of an earlier life. It tries all of them, and returns the first error.
pub async fn recover(folder: &Path) -> Result<()> {
    let mut entries = match tokio::fs::read_dir(folder).await {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    let mut outcome = Ok(());
    while let Some(entry) = entries.next_entry().await? {
        if entry.path().extension().is_some_and(|extension| extension == "json") {
            outcome = outcome.and(undo(entry.path()).await);
        }
    }
    outcome
}

async fn undo(file: PathBuf) -> Result<()> {
    balsa_base::task::spawn_blocking(move || holder::recover(&file)).await?.context("undo the fault")
}

async fn supervise(
    file: &Path,
    job: &Job,
    report: &watch::Sender<Report>,
    stop: &CancellationToken,
) -> Result<()> {
    let (mut command, began) = (Command::from(holder::own_program(holder::SUBCOMMAND, file)), Instant::now());

    let mut child =
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().context("start the fault's process")?;
    let (input, mut lines) =
        (child.stdin.take(), BufReader::new(child.stdout.take().expect("it is piped")).lines());
    let listen = async {
        while let Ok(Some(line)) = lines.next_line().await {
            if let Ok(evidence) = serde_json::from_str(&line) {
                report.send_modify(|report| (report.phase, report.evidence) = (Stage::Active, evidence));
            }
        }
    };
    let overdue = async {
        let is_stopped = timeout(job.length + LATENESS, stop.cancelled()).await.is_ok();
        drop(input);
        if is_stopped {
            sleep(LATENESS).await;
        }
    };
    tokio::select! {
        () = listen => {}
        () = overdue => child.start_kill()?,
    }
    let output = child.wait_with_output().await?;
    let is_in_pod = matches!(job.action, Action::Cpu { .. } | Action::Memory { .. } | Action::Fill { .. });
    let cause =
        match output.status.signal() {
            Some(_) if is_in_pod => "killed with the container or for lack of memory",
            Some(signal) => bail!("the fault's process was killed by signal {signal}"),
            None if !output.status.success() => {
                bail!("{}", String::from_utf8_lossy(&output.stderr).trim().trim_start_matches("balsa: "))
            }
            None if began.elapsed() < job.length && !stop.is_cancelled() => {
                if job.network_namespace.is_some() { "with the container" } else { "with the process" }
            }
            None => return Ok(()),
        };
    report.send_modify(|report| report.note = format!("ended after {:.1?}, {cause}", began.elapsed()));
    Ok(())
}
