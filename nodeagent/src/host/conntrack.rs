//! Tunes the kernel's connection tracking as the proxy's `conntrack` and `ipvs` fields say.
//!
//! The table only ever grows. A field that is not set leaves the host's value alone, except for the kernel's short CLOSE_WAIT timeout.

use std::collections::BTreeMap;
use std::path::Path;

use balsa_base::flags::duration;
use procfs::{CpuInfo, Current};
use serde_json::Value;
use tokio::fs;
use tokio::process::Command;
use tracing::warn;

use crate::command;
use crate::config_file::{is_default, typed, unsupported};

const SYSCTLS: &str = "/proc/sys/net/netfilter";
/// These four are upstream's.
const DEFAULT_PER_CORE: u32 = 32_768;
const DEFAULT_MIN: u32 = 131_072;
const MOST_SCALED: u64 = 1 << 20;
const ENTRIES_PER_BUCKET: u64 = 4;
/// In the order of `ipvsadm --set`.
pub const IPVS_TIMEOUTS: [&str; 3] = ["tcpTimeout", "tcpFinTimeout", "udpTimeout"];

#[derive(Debug, Clone, Default)]
pub struct Settings {
    per_core: Option<u32>,
    min: Option<u32>,
    /// Also true for `0s`, which keeps the host's value.
    has_close_wait: bool,
    /// By the name after `nf_conntrack_`.
    sysctls: BTreeMap<&'static str, u64>,
    /// Zero leaves a timeout unchanged.
    ipvs_seconds: [u64; 3],
}

/// Sets kube-proxy's hour, unless somebody has changed the kernel's minute.
async fn lengthen_close_wait() -> std::io::Result<()> {
    let path = format!("{SYSCTLS}/nf_conntrack_tcp_timeout_close_wait");
    if !fs::try_exists(&path).await? {
        command::run(Command::new("modprobe").arg("nf_conntrack")).await?;
    }
    if fs::read_to_string(&path).await?.trim() == "60" {
        fs::write(path, "3600").await?;
    }
    Ok(())
}

impl Settings {
    pub fn apply_field(&mut self, field: &str, value: &Value) -> Result<(), String> {
        let name = &format!("conntrack.{field}");
        self.has_close_wait |= field == "tcpCloseWaitTimeout" && !value.is_null();
        let sysctl = match field {
            "maxPerCore" => return typed(name, value).map(|count| self.per_core = count),
            "min" => return typed(name, value).map(|count| self.min = count),
            _ if is_default(value) => return Ok(()),
            "tcpBeLiberal" => ("tcp_be_liberal", typed::<bool>(name, value)?.into()),
            "tcpEstablishedTimeout" => ("tcp_timeout_established", seconds(name, value)?),
            "tcpCloseWaitTimeout" => ("tcp_timeout_close_wait", seconds(name, value)?),
            "udpTimeout" => ("udp_timeout", seconds(name, value)?),
            "udpStreamTimeout" => ("udp_timeout_stream", seconds(name, value)?),
            _ => return Err(unsupported(name)),
        };
        self.sysctls.extend([sysctl]);
        Ok(())
    }

    pub fn apply_ipvs_field(&mut self, field: &str, value: &Value) -> Result<(), String> {
        let name = &format!("ipvs.{field}");
        let at = IPVS_TIMEOUTS.iter().position(|known| *known == field).ok_or_else(|| unsupported(name))?;
        self.ipvs_seconds[at] = seconds(name, value)?;
        Ok(())
    }

    pub async fn tune(&self) -> Result<(), String> {
        if !self.has_close_wait
            && let Err(error) = lengthen_close_wait().await
        {
            warn!(%error, "half-closed connections through Services break after a minute");
        }
        if self.sysctls.is_empty() && self.entries(1).is_none() {
            return Ok(());
        }
        // After a boot, no rule has loaded the module yet.
        if fs::metadata(format!("{SYSCTLS}/nf_conntrack_max")).await.is_err() {
            let loaded = command::run(Command::new("modprobe").arg("nf_conntrack")).await;
            loaded.map_err(|error| format!("field conntrack needs the module nf_conntrack: {error}"))?;
        }
        let cores = CpuInfo::current().map_or(1, |info| info.num_cores());
        self.write(Path::new(SYSCTLS), cores as u64).await
    }

    /// Only warns, because the proxy falls back to nftables on a node without IPVS.
    pub async fn tune_ipvs(&self) {
        let seconds = self.ipvs_seconds.map(|seconds| seconds.to_string());
        if self.ipvs_seconds != [0; 3]
            && let Err(error) = command::run(Command::new("ipvsadm").arg("--set").args(seconds)).await
        {
            warn!(%error, "the timeouts of IPVS were not set");
        }
    }

    fn entries(&self, cores: u64) -> Option<u64> {
        let per_core = self.per_core.or(self.min.map(|_| DEFAULT_PER_CORE)).filter(|count| *count > 0)?;
        Some((u64::from(per_core) * cores).min(MOST_SCALED).max(self.min.unwrap_or(DEFAULT_MIN).into()))
    }

    /// Writes only if needed: in a container, the size of the table is read-only.
    async fn write(&self, folder: &Path, cores: u64) -> Result<(), String> {
        let mut sysctls = self.sysctls.clone();
        if let Some(entries) = self.entries(cores) {
            sysctls.extend([("max", entries), ("buckets", entries / ENTRIES_PER_BUCKET)]);
        }
        for (name, wanted) in sysctls {
            let path = folder.join(format!("nf_conntrack_{name}"));
            let present =
                fs::read_to_string(&path).await.ok().and_then(|text| text.trim().parse::<u64>().ok());
            if present == Some(wanted) || (matches!(name, "max" | "buckets") && present > Some(wanted)) {
                continue;
            }
            fs::write(&path, wanted.to_string()).await.map_err(|error| {
                format!(
                    "field conntrack: cannot set net.netfilter.nf_conntrack_{name}={wanted} ({error}): \
                     set it on the host, or remove the field"
                )
            })?;
        }
        Ok(())
    }
}

fn seconds(name: &str, value: &Value) -> Result<u64, String> {
    let seconds = value.as_str().and_then(|text| duration::parse(text).ok()).map(|period| period.as_secs());
    seconds
        .filter(|seconds| *seconds > 0)
        .ok_or_else(|| format!("field {name} must be a duration of at least 1s"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn the_table_only_grows_and_timeouts_are_exact() {
        for (fields, expected) in [
            (json!({ "maxPerCore": 100_000 }), "400000 100000 30"),
            (json!({ "maxPerCore": 1_000_000 }), "1048576 262144 30"),
            (json!({ "min": 300_000, "maxPerCore": null }), "300000 75000 30"),
            (json!({ "maxPerCore": 1, "udpTimeout": "9s" }), "200000 50000 9"),
            (json!({ "maxPerCore": 0, "min": 300_000, "udpTimeout": "0s" }), "200000 50000 30"),
        ] {
            let (folder, mut settings) = (tempfile::tempdir().unwrap(), Settings::default());
            let files = ["max", "buckets", "udp_timeout"]
                .map(|name| folder.path().join(format!("nf_conntrack_{name}")));
            for (file, value) in files.iter().zip(["200000", "50000", "30"]) {
                std::fs::write(file, value).unwrap();
            }
            for (field, value) in fields.as_object().unwrap() {
                settings.apply_field(field, value).unwrap();
            }
            settings.write(folder.path(), 4).await.unwrap();
            assert_eq!(
                files.map(|file| std::fs::read_to_string(file).unwrap()).join(" "),
                expected,
                "{fields}"
            );
        }
    }
}
