//! Keeps a fault against a client in force in this process's API server.

use std::time::Duration;

use balsa_base::client_faults::Armed;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::api::strike::{Report, Stage};
use crate::limits::TICK;

pub async fn hold(armed: Armed, length: Duration, report: &watch::Sender<Report>, stop: &CancellationToken) {
    let tell =
        || report.send_modify(|report| (report.phase, report.evidence) = (Stage::Active, armed.evidence()));
    let telling = async {
        loop {
            tell();
            sleep(TICK).await;
        }
    };
    timeout(length, stop.run_until_cancelled(telling)).await.ok();
    tell();
}
