//! Combines a machine's own flags with the settings that the cluster holds, which win.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_base::flags::duration;
use clap::{Args as _, FromArgMatches};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::Settings;
use super::cluster_flags::ClusterFlags;
use super::remembered::{SAN_REMEDY, is_san};
use crate::cluster::machines::backup_policy::Policy;
use crate::cluster::machines::shared_config::{self, SharedConfig, Terms, fields_of};
use crate::cluster::machines::{ClusterSettings, State, certificates, keyring};
use crate::host::part::Part;

/// The flags of `balsa up` that `balsa config` changes, each with its field of [`ClusterSettings`].
pub const FIELDS: &[(&str, &str)] = &[
    ("apply-manifests", "applies_manifests"),
    ("certificate-lifetime", "certificate_lifetime"),
    ("control-plane-endpoint", "control_plane_endpoint"),
    ("control-plane-vip", "control_plane_vip"),
    ("enable-chaos", "has_chaos"),
    ("expose-metrics", "exposes_metrics"),
    ("feature-gates", "feature_gates"),
    ("ingress", "ingress"),
    ("load-balancer-range", "load_balancer_ranges"),
    ("local-storage", "local_storage"),
    ("metrics-api", "metrics_api"),
    ("node-load-balancer", "node_load_balancer"),
    ("pod-network", "pod_network"),
    ("runtime-config", "runtime_config"),
    (TLS_SAN, "tls_sans"),
];
/// The cluster's names are added to those of a machine's own flag.
pub const TLS_SAN: &str = "tls-san";
/// The settings that the releases follow which do not report theirs. This list never grows.
const FIRST_SETTINGS: &str = "apply-manifests certificate-lifetime control-plane-endpoint control-plane-vip enable-chaos \
    expose-metrics feature-gates ingress load-balancer-range local-storage metrics-api pod-network runtime-config tls-san";
/// The components whose flags the cluster can hold.
pub const PARTS: [Part; 3] = [Part::Apiserver, Part::Controllers, Part::Scheduler];

/// If one of these differs, the outcome of a request depends on the control plane that gets it.
const MUST_AGREE: &[&str] = &[
    "feature-gates",
    "load-balancer-range",
    "metrics-api",
    "pod-network",
    "runtime-config",
    "apiserver.api-audiences",
    "apiserver.authorization-mode",
    "apiserver.disable-admission-plugins",
    "apiserver.enable-admission-plugins",
    "apiserver.etcd-prefix",
    "apiserver.feature-gates",
    "apiserver.oidc-client-id",
    "apiserver.oidc-issuer-url",
    "apiserver.runtime-config",
    "apiserver.service-account-issuer",
    "apiserver.service-cluster-ip-range",
    "apiserver.service-node-port-range",
];
/// All control planes or none must have these. Their paths and contents may be the machine's own.
const MUST_BE_ON_ALL: &[&str] = &[
    "apiserver.admission-control-config-file",
    "apiserver.authentication-config",
    "apiserver.authorization-config",
    "apiserver.service-account-key-file",
    "apiserver.service-account-signing-key-file",
];
/// The term of an encryption configuration that the operator supplies.
pub const OWN_ENCRYPTION: &str = "apiserver.encryption-provider-config";

impl Settings {
    /// The settings that a start with `shared` would have.
    pub fn with_shared(&self, shared: SharedConfig) -> Result<Self> {
        let mut next = self.clone();
        next.state.cluster = shared.applied_to(&self.state.cluster)?;
        next.args.shared = shared;
        super::vip::check(&next.state)?;
        super::remembered::check(&next.layout, &next.state)?;
        let location = Policy::in_force(&next.state, &next.args.shared)?.location;
        if Policy::in_force(&self.state, &self.args.shared).is_ok_and(|old| old.location != location) {
            location
                .destination(&next.layout)
                .context("the backup destination (Balsa reads /etc/balsa/environment only when it starts)")?;
        }
        Ok(next)
    }

    /// The values of `--PART-arg` and the cluster's flags for the component, without dashes.
    pub fn extra_flags(&self, part: Part) -> Vec<String> {
        let held = self.held_flags(part);
        let mut flags = self.own_flags(part);
        flags.retain(|flag| !sets(&held, flag));
        [flags, held].concat()
    }

    /// The value that [`Self::extra_flags`] give to the flag `name`.
    pub fn extra_value(&self, part: Part, name: &str) -> Option<String> {
        let flags = self.extra_flags(part);
        flags.iter().rev().find_map(|flag| flag.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned)
    }

    /// Names the flags of this start that have no effect, because the cluster holds other values.
    pub fn overruled(&self) -> Result<Vec<String>> {
        let mut wished = self.state.clone();
        self.args.cluster.apply(&mut wished)?;
        let held = values(&self.state.cluster);
        let differing = values(&wished.cluster).into_iter().filter(|(name, value)| held[name] != *value);
        let mut names: Vec<_> = differing.map(|(name, _)| format!("--{name}")).collect();
        for (name, value) in backup_values(&self.args.backup) {
            if self.args.shared.flags.get(&name).is_some_and(|held| *held != value) {
                names.push(format!("--{name}"));
            }
        }
        for part in PARTS {
            let acting = self.extra_flags(part);
            let lost = self.own_flags(part).into_iter().filter(|flag| !acting.contains(flag));
            names.extend(lost.map(|flag| format!("--{part}-arg {}", split(&flag).0)));
        }
        Ok(names)
    }

    /// Empty on other machines than control planes.
    pub fn terms(&self) -> Terms {
        if !self.state.identity.role.is_control_plane() {
            return Terms::new();
        }
        let mut given = values(&self.state.cluster);
        for flag in self.extra_flags(Part::Apiserver) {
            let (name, value) = split(&flag);
            let list = given.entry(format!("apiserver.{name}")).or_default();
            *list = if list.is_empty() { value.to_owned() } else { format!("{list},{value}") };
        }
        let term = |(name, value): (String, String)| {
            let value = match name.as_str() {
                OWN_ENCRYPTION if !self.args.shared.keyring.is_in_use() => fingerprint(&value),
                name if MUST_BE_ON_ALL.contains(&name) => "set".to_owned(),
                name if MUST_AGREE.contains(&name) && !value.is_empty() => sorted(&value),
                _ => return None,
            };
            Some((name, value))
        };
        given.into_iter().filter_map(term).collect()
    }

    /// Refuses a join whose flags differ from the cluster's. An earlier release sends no terms.
    pub fn check_agreement(&self, theirs: Option<&Terms>) -> Result<()> {
        let overruled = self.overruled()?.join(", ");
        ensure!(
            overruled.is_empty(),
            "the cluster holds another value for {overruled}: leave that out, and this machine gets the cluster's"
        );
        let Some(theirs) = theirs else { return Ok(()) };
        let found = shared_config::differences(&self.terms(), theirs, "in the cluster").join("; ");
        ensure!(
            found.is_empty(),
            "{found}: join with the flags and files of the other control planes (apiserver.NAME is --apiserver-arg NAME)"
        );
        Ok(())
    }

    fn own_flags(&self, part: Part) -> Vec<String> {
        self.args.flags_for(part).iter().map(|flag| flag.trim_start_matches('-').to_owned()).collect()
    }

    fn held_flags(&self, part: Part) -> Vec<String> {
        let shared = &self.args.shared;
        let mut flags: Vec<_> =
            shared.flags_of(part).map(|(name, value)| format!("{name}={value}")).collect();
        if part == Part::Apiserver && shared.keyring.is_in_use() {
            flags.push(format!("{}={}", keyring::FLAG, keyring::provider_file(&self.layout).display()));
        }
        flags
    }
}

/// The values of [`FIELDS`] as their flags spell them.
pub fn values(cluster: &ClusterSettings) -> Terms {
    let fields = fields_of(cluster);
    FIELDS
        .iter()
        .map(|(name, field)| ((*name).to_owned(), fields.get(*field).map(spell).unwrap_or_default()))
        .collect()
}

/// The backup flags that are given, as they are spelled.
pub fn backup_values(policy: &Policy) -> Terms {
    let fields = json!(policy);
    let spelled = |name: String| {
        let value = fields.get(name.replace('-', "_")).filter(|value| !value.is_null())?;
        Some((name, spell(value)))
    };
    Policy::names().into_iter().filter_map(spelled).collect()
}

/// The settings of `balsa config`, without the flags of components.
pub fn names() -> Vec<String> {
    FIELDS.iter().map(|(name, _)| (*name).to_owned()).chain(Policy::names()).collect()
}

/// Whether a control plane that has sent `known` as its [`names`] would follow the setting.
pub fn is_known(name: &str, known: &[String]) -> bool {
    let is_of_component = name.contains('.');
    is_of_component || FIRST_SETTINGS.split(' ').chain(known.iter().map(String::as_str)).any(|it| it == name)
}

/// Applies one flag of the cluster, with the checks of `balsa up`.
pub fn apply_flag(state: &mut State, name: &str, value: &str) -> Result<()> {
    if name == TLS_SAN {
        state.cluster.tls_sans = value.split(',').map(str::to_lowercase).collect();
        for san in &state.cluster.tls_sans {
            ensure!(is_san(san), "{TLS_SAN} {san:?}: {SAN_REMEDY}");
        }
        return Ok(());
    }
    let command = ClusterFlags::augment_args(clap::Command::new("balsa").no_binary_name(true));
    let matches = command.try_get_matches_from([format!("--{name}={value}")]).map_err(|error| {
        anyhow!(
            "{}",
            error.to_string().split("\n\n").next().unwrap_or_default().trim_start_matches("error: ")
        )
    })?;
    ClusterFlags::from_arg_matches(&matches)?.apply(state)
}

fn spell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(spell).collect::<Vec<_>>().join(","),
        other => Duration::deserialize(other).map_or_else(|_| other.to_string(), duration::print),
    }
}

fn split(flag: &str) -> (&str, &str) {
    flag.split_once('=').unwrap_or((flag, "true"))
}

fn sets(flags: &[String], flag: &str) -> bool {
    flags.iter().any(|other| split(other).0 == split(flag).0)
}

fn sorted(list: &str) -> String {
    let mut items: Vec<_> = list.split(',').map(str::trim).collect();
    items.sort_unstable();
    items.join(",")
}

/// The path, the comments and the layout of the file do not count.
fn fingerprint(path: &str) -> String {
    let content = certificates::read(path.as_ref())
        .ok()
        .and_then(|text| balsa_base::yaml::from_str::<Value>(&text).ok());
    let Some(mut content) = content else { return format!("the unreadable file {path}") };
    content.sort_all_objects();
    format!("a file with the fingerprint {:.12x}", Sha256::digest(content.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flag_of_the_cluster_can_be_set_or_is_known_to_be_fixed() {
        let command = ClusterFlags::augment_args(clap::Command::new("up"));
        let mut others: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_long).collect();
        others.retain(|flag| !flag.starts_with("etcd-") && !FIELDS.iter().any(|(name, _)| name == flag));
        assert_eq!(
            others,
            ["cluster-cidr", "service-cidr", "cluster-domain", "take-over"],
            "add the new flag to FIELDS"
        );
    }
}
