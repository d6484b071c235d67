//! Asks a driver again how many volumes this node can have, if its CSIDriver sets a period for that (KEP-4876).

use std::time::Duration;

use tonic::Code;

use super::driver::Driver;
use super::report::{self, Absent};
use crate::limits;
use crate::volume::{Reason, Volumes};

const ATTACH: &str = "ControllerPublishVolume";

/// Never returns. [`report::run`] writes a new limit to the CSINode.
pub async fn follow(volumes: &Volumes, driver: &Driver) {
    let mut wait = limits::NODE_STATUS;
    loop {
        tokio::time::sleep(wait).await;
        let period = period(volumes, &driver.name).await;
        wait = period.map_or(limits::RESYNC, |period| period.clamp(limits::NODE_STATUS, limits::RESYNC));
        if period.is_some_and(|period| driver.limit.lock().1.elapsed() >= period)
            && let Err(error) = driver.refresh_limit().await
        {
            tracing::warn!(driver = driver.name, %error, "the limit of volumes was not updated");
        }
    }
}

/// Handles an attachment for which the node had no room. The error ends the pod, so that its successor is scheduled anew.
pub async fn after_refusal(volumes: &Volumes, driver: &str, message: String) -> Result<(), Reason> {
    if period(volumes, driver).await.is_none() {
        return Ok(());
    }
    volumes.drivers.get(driver)?.refresh_limit().await?;
    report::drivers(volumes, Absent::Keep).await?;
    Err(Reason::Driver { call: ATTACH, code: Code::ResourceExhausted, message })
}

async fn period(volumes: &Volumes, driver: &str) -> Option<Duration> {
    let seconds = volumes.link.csi_driver(driver).await.ok()?.spec.node_allocatable_update_period_seconds?;
    seconds.try_into().ok().map(Duration::from_secs)
}

impl Reason {
    pub(crate) fn exceeds_attach_limit(&self) -> bool {
        matches!(self, Self::Driver { call: ATTACH, .. })
    }
}
