//! Collects the machine's saved settings and its configuration file. Only listed settings keep their values.

use std::path::Path;

use anyhow::{Result, anyhow};
use serde_json::{Value, json};

use super::Entry;
use super::fields::{is_listed, only};
use super::phrases::GAP;
use super::redact::is_secret_name;
use crate::host::layout::Layout;
use crate::host::{environment_file, presence};

/// A field that is added to `machine.json` stays out of bundles until it is listed here.
const MACHINE_FIELDS: &str = "identity place is_open is_voter is_removed restore confirmed_endpoint cluster/is_spare backup view/epoch view/apiservers \
    view/store_endpoints cluster/id cluster/epoch cluster/pod_range cluster/service_range cluster/domain \
    cluster/control_plane_endpoint cluster/control_plane_vip cluster/tls_sans cluster/certificate_lifetime cluster/etcd_servers cluster/feature_gates \
    cluster/runtime_config cluster/load_balancer_ranges cluster/pod_network cluster/ingress cluster/local_storage \
    cluster/node_load_balancer cluster/has_chaos cluster/exposes_metrics cluster/metrics_api cluster/applies_manifests";

/// Flags and fields of the configuration file whose values are safe, in lower case and without dashes and underscores.
const SAFE_SETTINGS: &str = "address advertiseaddress allowedunsafesysctls apiversion authorizationmode backupevery backupkeep \
    backupkeepfor backuprecipient backups3endpoint certificatelifetime certsans cgroupdriver clusterdns clusterdomain \
    containerruntimeendpoint controlplaneendpoint controlplanevip crisocket disableadmissionplugins dnsdomain \
    enableadmissionplugins evictionhard featuregates ignorepreflighterrors kind kubereserved loadbalancerrange logformat loglevel \
    maxpods mode nanos nodeip nodelabels nodename only podnetwork podsubnet proxymode quotabackendbytes resolvconf runtimeconfig \
    secs servicenodeportrange servicesubnet systemreserved tlssan v";
/// Settings whose names end with one of these are safe too.
const SAFE_ENDINGS: [&str; 4] = ["cidr", "dir", "file", "port"];

pub fn collect(layout: &Layout, config_file: &Path) -> [Entry; 2] {
    let machine = read_json(&layout.machine_file()).map(|state| {
        let mut kept = only(&state, MACHINE_FIELDS);
        if let Some(backup) = kept.get_mut("backup") {
            restrict("", backup);
        }
        kept
    });
    [("machine/settings.json", machine), ("machine/config.json", config(config_file))]
        .map(|(name, value)| (name.to_owned(), value.map(|value| format!("{value:#}\n"))))
}

/// Keeps the names of settings and their booleans. Other values, numbers too, stay only if the setting is known to be safe.
fn restrict(name: &str, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            // A comma in an unquoted password makes its tail a key without a value.
            fields.retain(|key, value| is_setting_name(key) && !value.is_null());
            // kubeadm writes flags and variables as `{name: NAME, value: VALUE}`.
            let pair = fields.get("name").and_then(Value::as_str).filter(|it| is_setting_name(it));
            let pair = pair.filter(|_| fields.contains_key("value")).map(str::to_owned);
            for (key, value) in fields {
                match (&pair, key.as_str()) {
                    (Some(_), "name") => {}
                    (Some(name), "value") => restrict(name, value),
                    _ => restrict(key, value),
                }
            }
        }
        Value::Array(values) => values.iter_mut().for_each(|value| restrict(name, value)),
        Value::String(word) if name.ends_with("-arg") => match word.split_once('=') {
            Some((flag, given)) if is_safe(flag) || ["true", "false"].contains(&given) => {}
            Some((flag, _)) if is_setting_name(flag) => *word = format!("{flag}={GAP}"),
            _ => *value = GAP.into(),
        },
        Value::String(_) | Value::Number(_) if !is_safe(name) => *value = GAP.into(),
        Value::String(_) | Value::Number(_) | Value::Bool(_) | Value::Null => {}
    }
}

fn is_setting_name(word: &str) -> bool {
    word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
}

fn is_safe(name: &str) -> bool {
    let name = name.replace(['-', '_'], "").to_ascii_lowercase();
    is_listed(SAFE_SETTINGS, &name) || SAFE_ENDINGS.iter().any(|ending| name.ends_with(ending))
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
    let documents = balsa_base::yaml::documents::<Value>(&presence::read(path)?).map_err(|error| {
        anyhow!(
            "{} is not valid YAML: see line {}",
            path.display(),
            error.location().map_or(1, |at| at.line())
        )
    })?;
    let mut config = json!(documents);
    restrict("", &mut config);
    Ok(config)
}

#[cfg(test)]
mod tests {
    const CONFIG: &str = "
token: hunter2 # hunter2
tokn: 20252025
tls-san: [kept.example]
ingress: false
nodeagent-arg: [manifest-url-header=a:hunter2, --dsn=hunter2, hunter2, max-pods=50]
login: {word: tail,hunter2}
---
kind: ClusterConfiguration
bootstrapTokens: [{description: hunter2}]
apiServer: {extraEnvs: [{name: DSN, value: hunter2}], extraArgs: [{name: audit-policy-file, value: /policy}]}
---
token:hunter2
";

    #[test]
    fn only_safe_settings_keep_their_values() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, CONFIG).unwrap();
        let text = super::config(file.path()).unwrap().to_string();
        assert!(!text.contains("hunter2") && !text.contains("2025"), "{text}");
        for wanted in ["tokn", "kept.example", "false", "--dsn=", "max-pods=50", "DSN", "/policy"] {
            assert!(text.contains(wanted), "{wanted} is not in {text}");
        }
    }
}
