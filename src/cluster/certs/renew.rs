//! `balsa certs renew`: machines get new certificates before they are due.

use anyhow::{Result, ensure};
use futures::StreamExt;

use super::order::{AT_ONCE, Dispatcher};
use crate::cluster::machines::cert_order::Task;

/// A machine that is down does not keep the others from renewing.
pub async fn run(dispatcher: &Dispatcher, names: &[String]) -> Result<()> {
    let mut all: Vec<String> =
        dispatcher.machines_now().await?.into_iter().map(|record| record.identity.name).collect();
    for name in names {
        ensure!(all.contains(name), "the cluster has no machine {name}: see balsa node list");
    }
    all.retain(|name| names.is_empty() || names.contains(name));
    let orders = all.iter().map(|name| dispatcher.change(name, Task::Renew, "renews"));
    let mut outcomes = futures::stream::iter(orders).buffer_unordered(AT_ONCE);
    let mut failures = Vec::new();
    while let Some(outcome) = outcomes.next().await {
        match outcome {
            Ok(record) => {
                let held = &record.report.certificates;
                let end = held.first_end().unwrap_or_default();
                println!(
                    "{}: {} certificates renewed, valid until {end}",
                    record.identity.name,
                    held.leaves.len()
                );
            }
            Err(error) => failures.push(format!("{error:#}")),
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}
