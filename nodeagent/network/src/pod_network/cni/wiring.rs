//! Chooses how pods are attached to the node, and keeps that choice: pods of the two wirings cannot reach each other.
//!
//! `bridge` needs `br_netfilter`. Without it, a reply from a pod to its neighbour would cross the bridge without its
//! service address being put back, so `ptp` is used: then every packet is routed. The CNI file records the choice.

use std::io::ErrorKind;
use std::path::Path;

use serde_json::Value;
use tokio::fs;
use tokio::process::Command;
use tracing::warn;

use super::conflist::{BRIDGE, Wiring};
use crate::pod_network::{Error, file, netlink, program, sysctl};

pub async fn choose(conflist: &Path) -> Result<Wiring, Error> {
    let possible = if has_bridge_netfilter().await { Wiring::Bridge } else { Wiring::PointToPoint };
    Ok(recorded(conflist).await?.unwrap_or(possible))
}

/// Must run before any pod starts. After a boot, the program that loaded `br_netfilter` may be late or gone.
pub async fn prepare(conflist: &Path) -> Result<(), Error> {
    if has_bridge_netfilter().await || recorded(conflist).await? != Some(Wiring::Bridge) {
        return Ok(());
    }
    if let Err(error) = program::run(Command::new("modprobe").arg("br_netfilter"), "").await {
        if netlink::index_of(BRIDGE).is_none() {
            return file::remove(conflist).await;
        }
        warn!(%error, "Services and policies fail between this node's pods: load br_netfilter, or reboot");
    }
    Ok(())
}

async fn recorded(conflist: &Path) -> Result<Option<Wiring>, Error> {
    let list: Value = match fs::read(conflist).await {
        Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_default(),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(Error::Write { path: conflist.to_owned(), source }),
    };
    Ok(list["plugins"][0]["type"]
        .as_str()
        .map(|kind| if kind == "ptp" { Wiring::PointToPoint } else { Wiring::Bridge }))
}

async fn has_bridge_netfilter() -> bool {
    fs::metadata(sysctl::BRIDGE_NETFILTER).await.is_ok()
}
