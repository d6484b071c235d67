//! A runtime that the operator runs decides the cgroup driver (KEP-4033). CRI-O, for one, uses systemd by default.

use tracing::warn;

use crate::config::{NodeConfig, RuntimeChoice};
use crate::error::Error;
use crate::runtime::cri::Cri;

/// The configured driver stays if the runtime cannot be asked, as containerd before 2.0.
pub async fn adopt(mut config: NodeConfig) -> Result<NodeConfig, Error> {
    let RuntimeChoice::Endpoint(endpoint) = &config.runtime else { return Ok(config) };
    let told = Cri::new(endpoint).cgroup_driver().await;
    let told = told.map_err(|source| Error::Runtime { endpoint: endpoint.clone(), source })?;
    let Some(driver) = told.filter(|driver| *driver != config.cgroup_driver) else { return Ok(config) };
    if !driver.is_available() {
        let sentence = "the container runtime uses the cgroup driver systemd, but systemd does not run on this machine: \
            set cgroup_manager = \"cgroupfs\" for CRI-O, or SystemdCgroup = false for containerd";
        return Err(Error::Flag(sentence.to_owned()));
    }
    warn!(?driver, "the container runtime's cgroup driver is used in the place of cgroupDriver");
    config.cgroup_driver = driver;
    Ok(config)
}
