//! The keeper: sends the machine's report, waits for changes of its view, and runs the duties.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::service::{self, sync};
use super::{DutyContext, Report, State, View, certificates, duty};
use crate::up::layout::Layout;
use crate::up::settings::Settings;

/// The pause between two calls. It grows by this much with each failure in a row.
const PAUSE: Duration = Duration::from_millis(100);
/// The pause stops growing here, and a warning is logged, after about 20 s.
const QUIET_FAILURES: u32 = 20;

pub struct Keeper {
    pub settings: Arc<Settings>,
    pub is_up: watch::Receiver<bool>,
    pub restart: CancellationToken,
}

impl Keeper {
    pub async fn run(self, shutdown: CancellationToken) -> Result<()> {
        let Self { settings, is_up, restart } = self;
        let (publisher, view) = watch::channel(settings.state.view.clone());
        let report =
            watch::Sender::new(Report { version: env!("CARGO_PKG_VERSION").to_owned(), ..Report::default() });
        let service = service::client(&settings.layout)?;
        let context = DutyContext { settings, view, report, service, is_up, restart };
        let mut duties = duty::spawn_all(&context, publisher);
        while let Some(Some(ended)) = shutdown.run_until_cancelled(duties.join_next()).await {
            ended.context("a duty panicked")??;
        }
        duties.shutdown().await;
        Ok(())
    }
}

pub(super) async fn stay_in_sync(context: DutyContext, publisher: watch::Sender<View>) -> Result<()> {
    let layout = &context.settings.layout;
    let mut reports = context.report.subscribe();
    let mut epoch = context.settings.state.cluster.epoch;
    let (mut known, mut failures) = (None, 0_u32);
    loop {
        tokio::time::sleep(PAUSE * failures.clamp(1, QUIET_FAILURES)).await;
        let report = Some(reports.borrow_and_update().clone());
        let request = sync::Request { epoch, report, known: known.clone() };
        let answer = tokio::select! {
            answer = service::call::<sync::Response>(&context.service, "sync", &request) => answer,
            _ = reports.changed() => continue,
        };
        match answer {
            Ok(sync::Response { view, digest }) => {
                let problem = adopt(layout, &view).err();
                context.set_problem(
                    "keeper",
                    problem.map(|error| format!("{error:#}: check the machine's disk")),
                );
                (epoch, known, failures) = (view.epoch, Some(digest), 0);
                publisher.send_if_modified(|old| std::mem::replace(old, view.clone()) != view);
            }
            Err(error) if error.reason() == service::REMOVED => {
                return Err(State::change(layout, |state| state.is_removed = true)?.removal());
            }
            Err(error) => {
                failures = failures.saturating_add(1);
                if failures == QUIET_FAILURES {
                    tracing::warn!(%error, "this machine is out of touch with its cluster");
                }
            }
        }
    }
}

/// Saves the view and passes its apiservers on to the parts. Unchanged files are not written.
pub fn adopt(layout: &Layout, view: &View) -> Result<()> {
    State::change(layout, |state| {
        if view.epoch >= state.cluster.epoch {
            state.cluster.epoch = view.epoch;
            state.view = view.clone();
        }
    })?;
    certificates::write_kubeconfigs(layout)
}
