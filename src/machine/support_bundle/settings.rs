//! Collects the machine's saved settings and its configuration file, without their credentials.

use std::path::Path;

use anyhow::{Result, anyhow};
use serde_json::{Value, json};

use super::Entry;
use super::redact::{self, is_secret_name, only};
use crate::host::layout::Layout;
use crate::host::{environment_file, presence};

/// A field that is added to `machine.json` stays out of bundles until it is listed here.
const MACHINE_FIELDS: &str = "identity place is_open is_voter is_removed restore confirmed_endpoint cluster/is_spare backup view/epoch view/apiservers \
    view/store_endpoints cluster/id cluster/epoch cluster/pod_range cluster/service_range cluster/domain \
    cluster/control_plane_endpoint cluster/control_plane_vip cluster/tls_sans cluster/certificate_lifetime cluster/etcd_servers cluster/feature_gates \
    cluster/runtime_config cluster/load_balancer_ranges cluster/pod_network cluster/ingress cluster/local_storage \
    cluster/has_chaos cluster/exposes_metrics cluster/metrics_api cluster/applies_manifests";

pub fn collect(layout: &Layout, config_file: &Path) -> [Entry; 2] {
    let machine = read_json(&layout.machine_file()).map(|state| only(&state, MACHINE_FIELDS));
    [("machine/settings.json", machine), ("machine/config.json", config(config_file))].map(|(name, value)| {
        let text = value.map(|mut value| {
            redact::by_name(&mut value);
            format!("{value:#}\n")
        });
        (name.to_owned(), text)
    })
}

/// The secrets of this machine that have no recognisable form.
pub fn known_secrets(layout: &Layout) -> Vec<String> {
    let states =
        [layout.machine_file(), layout.joining_file()].map(|path| read_json(&path).unwrap_or_default());
    let environment = std::fs::read(environment_file::FILE).unwrap_or_default();
    let mut variables = environment_file::parse(&String::from_utf8_lossy(&environment));
    variables.retain(|name, _| is_secret_name(name));
    let own = states.iter().filter_map(|state| state["secret"].as_str()).map(str::to_owned);
    variables.into_values().chain(own).collect()
}

fn read_json(path: &Path) -> Result<Value> {
    Ok(serde_json::from_slice(&presence::read(path)?)?)
}

/// Parsing drops the comments. The parser's own message is not used, because it quotes the file.
fn config(path: &Path) -> Result<Value> {
    let documents =
        serde_saphyr::from_bytes_multiple::<Value, Vec<Value>>(&presence::read(path)?).map_err(|error| {
            anyhow!(
                "{} is not valid YAML: see line {}",
                path.display(),
                error.location().map_or(1, |at| at.line())
            )
        })?;
    Ok(json!(documents))
}
