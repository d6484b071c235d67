//! Starts the process that checks the store, and passes on its reports. It finds the process again after a restart.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use balsa_base::atomic_file;
use balsa_faults::{Process, holder};
use serde::de::DeserializeOwned;
use tokio::fs;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::api::strike::{Report, Stage};
use crate::limits::TICK;
use crate::store_check::{JOB_FILE, Job, REPORT_FILE, SUBCOMMAND};

const FOLDER_PREFIX: &str = "store-check-";
const PROCESS_FILE: &str = "process.json";

pub fn folder(jobs_dir: &Path, strike_uid: &str) -> PathBuf {
    jobs_dir.join(format!("{FOLDER_PREFIX}{strike_uid}"))
}

/// It removes the folders of earlier checks, which also ends those that still run.
pub async fn start(folder: &Path, job: &Job) -> Result<()> {
    fs::create_dir_all(folder).await.context("create the folder for the check")?;
    let mut entries = fs::read_dir(folder.with_file_name("")).await?;
    while let Some(entry) = entries.next_entry().await? {
        if entry.path() != folder && entry.file_name().to_string_lossy().starts_with(FOLDER_PREFIX) {
            fs::remove_dir_all(entry.path()).await.context("remove an earlier check")?;
        }
    }
    atomic_file::write_async(&folder.join(JOB_FILE), &serde_json::to_vec(job)?, atomic_file::PRIVATE).await?;
    let mut child = tokio::process::Command::from(holder::own_program(SUBCOMMAND, folder))
        .stdout(Stdio::null())
        .spawn()
        .context("start the check")?;
    let process = Process::find(child.id().unwrap_or_default().cast_signed())?;
    balsa_base::task::spawn(async move { child.wait().await });
    Ok(atomic_file::write_async(
        &folder.join(PROCESS_FILE),
        &serde_json::to_vec(&process)?,
        atomic_file::PRIVATE,
    )
    .await?)
}

/// The folder stays if its history is worth reading.
pub async fn follow(folder: &Path, report: &watch::Sender<Report>, stop: &CancellationToken) -> Result<()> {
    let process: Process = read(folder, PROCESS_FILE).await.context("the check did not start")?;
    while process.is_alive() {
        if let Ok(Report { series, .. }) = read(folder, REPORT_FILE).await {
            report.send_modify(|report| (report.phase, report.series) = (Stage::Active, series));
        }
        if stop.is_cancelled() {
            fs::remove_file(folder.join(JOB_FILE)).await.ok();
        }
        tokio::time::sleep(TICK).await;
    }
    let mut last: Report = read(folder, REPORT_FILE).await.unwrap_or_default();
    ensure!(last.phase == Stage::Ended, "the check's process was killed; the next check removes its keys");
    ensure!(last.problem.is_empty(), "{}", last.problem);
    if last.findings.values().all(|finding| finding.violations.is_empty() && finding.undecided.is_empty()) {
        fs::remove_dir_all(folder).await.context("remove the history")?;
    } else {
        last.note = format!("the history and its report are in {}", folder.display());
    }
    report.send_replace(last);
    Ok(())
}

async fn read<T: DeserializeOwned>(folder: &Path, name: &str) -> Result<T> {
    Ok(serde_json::from_slice(&fs::read(folder.join(name)).await?)?)
}
