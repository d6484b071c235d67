//! `balsa certs`: the certificates of all machines, or of this one where the others cannot be asked.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Write};
use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;
use serde_json::json;

use crate::cli::table;
use crate::cluster::machines::inventory::Inventory;
use crate::cluster::machines::{Admin, State};
use crate::host::layout::Layout;

/// Long enough to pass over apiservers that are down.
const API_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Format {
    Table,
    Json,
}

type Machines = BTreeMap<String, Inventory>;

pub async fn run(layout: &Layout, format: Format) -> Result<()> {
    let state = State::load(layout)?;
    let mut machines = Machines::new();
    if state.identity.role.is_control_plane() {
        match reported(layout).await {
            Ok(reported) => machines = reported,
            Err(error) => eprintln!("only this machine is shown: {error}"),
        }
    }
    machines.insert(state.identity.name.clone(), Inventory::read(layout, &state)?);
    let text = match format {
        Format::Table => table(&machines, Timestamp::now()),
        Format::Json => {
            let entries = machines.iter().map(|(name, held)| {
                json!({ "machine": name, "authorities": held.authorities, "certificates": held.leaves })
            });
            serde_json::to_string_pretty(&entries.collect::<Vec<_>>())?
        }
    };
    match writeln!(std::io::stdout(), "{}", text.trim_end()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}

async fn reported(layout: &Layout) -> Result<Machines> {
    let admin = Admin::open(&layout.data_dir)?;
    let records = tokio::time::timeout(API_TIMEOUT, admin.records.list())
        .await
        .context("the API does not answer")??;
    Ok(records.into_iter().map(|record| (record.identity.name, record.report.certificates)).collect())
}

fn table(machines: &Machines, now: Timestamp) -> String {
    let mut rows = Vec::new();
    for (machine, held) in machines {
        let mut row = |cells: [&str; 4]| {
            rows.push([machine.as_str(), cells[0], cells[1], cells[2], cells[3]].map(str::to_owned))
        };
        if held.leaves.is_empty() {
            row(["none reported", "-", "-", "-"]);
        }
        for ca in &held.authorities {
            row([&ca.name, &ca.id, &ca.not_after.to_string(), "by replace-ca"]);
        }
        for leaf in &held.leaves {
            let renewal = match leaf.renew_at.duration_since(now).as_secs() {
                _ if leaf.not_after <= now => "ENDED".to_owned(),
                _ if leaf.not_before > now => "NOT YET VALID".to_owned(),
                ..=0 => "due".to_owned(),
                seconds @ 1..120 => format!("in {seconds}s"),
                seconds @ 120..7200 => format!("in {}m", seconds / 60),
                seconds @ 7200..172_800 => format!("in {}h", seconds / 3600),
                seconds => format!("in {}d", seconds / 86_400),
            };
            row([
                &leaf.name,
                leaf.signer.as_deref().unwrap_or("untrusted"),
                &leaf.not_after.to_string(),
                &renewal,
            ]);
        }
    }
    table::render(["MACHINE", "CERTIFICATE", "CA", "ENDS", "RENEWAL"], rows.into_iter())
}
