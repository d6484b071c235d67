//! Takes CSI drivers from the plugin registry.

use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use tracing::info;

use super::driver::Driver;
use super::report::{self, Absent};
use crate::plugins::registry::{Handler, Session};
use crate::plugins::wire::PluginInfo;
use crate::volume::Volumes;

#[async_trait]
impl Handler for Volumes {
    fn plugin_type(&self) -> &'static str {
        "CSIPlugin"
    }

    async fn accept<'a>(&'a self, plugin: PluginInfo, endpoint: PathBuf) -> Result<Session<'a>, String> {
        check(&plugin)?;
        let driver =
            Arc::new(Driver::connect(plugin.name, &endpoint).await.map_err(|error| error.to_string())?);
        let registered = self.drivers.add(driver.clone());
        report::drivers(self, Absent::Keep).await.map_err(|error| error.to_string())?;
        info!(driver = driver.name, "CSI driver registered");
        Ok(Box::pin(async move {
            let _registered = registered;
            super::limit::follow(self, &driver).await;
        }))
    }
}

fn check(plugin: &PluginInfo) -> Result<(), &'static str> {
    let is_first = |version: &String| version.trim_start_matches('v').split('.').next() == Some("1");
    let is_label =
        |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if !plugin.supported_versions.iter().any(is_first) {
        Err("the driver must support CSI 1.x")
    } else if plugin.name.len() > 63 || !plugin.name.split('.').all(is_label) {
        Err("the driver's name must be a domain name of at most 63 characters")
    } else {
        Ok(())
    }
}
