//! Gives a machine's background tasks their shared context.
//! The keeper runs these duties on every machine, from before the first component starts.
//!
//! A duty that does not apply returns `Ok`. An error stops the machine, or an optional duty alone, so a duty reports passing
//! trouble as a problem and goes on. A duty is dropped at shutdown, at any of its awaits.

use std::sync::Arc;

use balsa_client::Client;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::cluster::machines::{Report, View};
use crate::cluster::settings::Settings;

#[derive(Clone)]
pub struct DutyContext {
    /// `settings.state` is as of the start; `State::load` returns the current one.
    pub settings: Arc<Settings>,
    /// Starts as the saved view, whose orders may be out of date.
    pub view: watch::Receiver<View>,
    pub report: watch::Sender<Report>,
    /// Has the machine's own certificate, for [`crate::cluster::machines::protocol::call`].
    pub service: Client,
    /// Turns true when the store and the API server of this process serve, and the other parts do or one has failed.
    pub is_serving: watch::Receiver<bool>,
    /// Turns true when all parts of this process serve.
    pub is_up: watch::Receiver<bool>,
    /// Cancelling it stops the parts and executes this program again, with the same arguments. Containers go on.
    pub restart: CancellationToken,
}

impl DutyContext {
    /// The keeper sends the report if `change` changed it.
    pub fn change_report(&self, change: impl FnOnce(&mut Report)) {
        self.report.send_if_modified(|report| {
            let old = report.clone();
            change(report);
            *report != old
        });
    }

    /// Sets or clears the problem of `duty`.
    pub fn set_problem(&self, duty: &str, problem: Option<String>) {
        self.change_report(|report| {
            report.problems.remove(duty);
            report.problems.extend(problem.map(|problem| (duty.to_owned(), problem)));
        });
    }
}
