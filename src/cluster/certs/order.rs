//! Sends certificate orders to machines, and waits until they are carried out.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use balsa_base::poll::Poll;
use jiff::Timestamp;

use super::duty::PROBLEM;
use crate::cluster::machines::cert_order::{Order, Task};
use crate::cluster::machines::{Admin, Record};
use crate::host::layout::Layout;

/// Machines that get an order at the same time, unless it restarts them.
pub const AT_ONCE: usize = 16;
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// An order outlasts the wait for it by this much, because the clocks of two machines differ.
const CLOCK_SKEW: Duration = Duration::from_secs(60);

pub struct Dispatcher {
    pub admin: Admin,
    patience: Duration,
}

impl Dispatcher {
    pub fn open(layout: &Layout, patience: Duration) -> Result<Self> {
        Ok(Self { admin: Admin::open(&layout.data_dir)?, patience })
    }

    /// This machine comes first, then the other control planes: all other machines get their CAs from those.
    pub async fn machines(&self) -> Result<Vec<Record>> {
        let mut records = self.until(async || Ok(self.admin.records.list().await?)).await?;
        records.sort_by_key(|record| (!self.is_own(record), !record.identity.role.is_control_plane()));
        Ok(records)
    }

    /// Like [`Self::machines`], for the start of a verb: it does not wait for an API that is down.
    pub async fn machines_now(&self) -> Result<Vec<Record>> {
        let listed = self.admin.records.list().await;
        listed.map_err(|error| anyhow!("{error}; nothing was changed: see balsa status"))
    }

    pub fn is_own(&self, record: &Record) -> bool {
        record.identity.name == self.admin.state.identity.name
    }

    /// Returns the machine's record once it has carried out the task.
    pub async fn order(&self, name: &str, task: Task) -> Result<Record> {
        self.wait(name, self.send(name, task).await?).await
    }

    /// Like [`Self::order`], for a task that changes the machine. `outcome` names the step.
    pub async fn change(&self, name: &str, task: Task, outcome: &str) -> Result<Record> {
        let order = self.send(name, task).await?;
        crate::host::step::reached(&format!("ordered: {name} {outcome}"));
        self.wait(name, order).await
    }

    async fn send(&self, name: &str, task: Task) -> Result<Order> {
        let expires =
            Timestamp::now().checked_add(self.patience + CLOCK_SKEW).context("--timeout is too long")?;
        let (order, records) = (Order { expires, task }, &self.admin.records);
        self.until(async || {
            records.update(name, |record| record.orders.certificates = Some(order.clone())).await
        })
        .await?;
        Ok(order)
    }

    async fn wait(&self, name: &str, order: Order) -> Result<Record> {
        let (expires, records) = (order.expires, &self.admin.records);
        self.until(async || {
            let record = records.get(name).await?.with_context(|| format!("the record of {name} is gone"))?;
            match record.report.problems.get(PROBLEM) {
                _ if record.orders.certificates.as_ref() != Some(&order) => {
                    bail!("another balsa certs has given {name} an order: run one at a time")
                }
                _ if record.report.certificates.done == Some(expires) => Ok(record),
                Some(problem) => bail!("{name} reports: {problem}"),
                None => bail!("{name} does not answer: start it, or run balsa node remove {name}; then repeat this command"),
            }
        })
        .await
    }

    /// Repeats `attempt` until it succeeds, since the API is away while a lone control plane restarts.
    pub async fn until<T>(&self, attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
        let poll = Poll { interval: POLL_INTERVAL, timeout: self.patience };
        poll.until_or_cancel(attempt)
            .await
            .map_err(|last| last.unwrap_or_else(|| anyhow!("the API does not answer: see balsa status")))
    }
}
