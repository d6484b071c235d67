//! Keeps a copy of the machine's report in its data directory, for workers and for times without an API.

use anyhow::Result;
use balsa_apiserver::pki::write_private;

use crate::backup::receipt::Receipt;
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::Report;
use crate::host::layout::Layout;

/// Returns the last report. The process that wrote it may have ended.
pub fn read(layout: &Layout) -> Report {
    let text = crate::host::presence::read(&layout.report_file()).unwrap_or_default();
    let report: Report = serde_json::from_slice(&text).unwrap_or_default();
    // The running machine may not have seen the newest receipt yet.
    let backups = report.last_backup.into_iter().chain(Receipt::read(layout).map(|receipt| receipt.backup));
    Report { last_backup: backups.max_by_key(|backup| backup.time), ..report }
}

pub async fn duty(context: DutyContext) -> Result<()> {
    let mut reports = context.report.subscribe();
    loop {
        let text = serde_json::to_string(&*reports.borrow_and_update())?;
        let path = context.settings.layout.report_file();
        if let Err(error) = balsa_base::task::spawn_blocking(move || write_private(&path, &text)).await? {
            tracing::warn!(%error, "balsa status on this machine shows an old report");
        }
        reports.changed().await?;
    }
}
