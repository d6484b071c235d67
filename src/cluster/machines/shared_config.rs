//! The settings and encryption keys that the cluster holds. Each machine keeps a copy in `pki/cluster-config.json`.
//!
//! They are not in the store: a machine needs them to start, and the keys protect the store. They travel only over the
//! machine service. A record carries no more than a version, so an edit of a record changes no setting.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::write_private;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::keyring::{Keyring, provider_file};
use super::protocol::Lineage;
use super::{ClusterSettings, Record, Role};
use crate::host::layout::Layout;
use crate::host::lock::FilesLock;
use crate::host::part::Part;
use crate::host::presence::{exists, read_if_there};

/// Relative to the data directory.
pub const FILE: &str = "pki/cluster-config.json";
/// The route of the machine service, and the key of a failure in a report.
pub const ROUTE: &str = "config";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SharedConfig {
    /// The higher one wins. It is 0 until the first change.
    pub version: u64,
    /// Fields of [`ClusterSettings`].
    pub fields: Map<String, Value>,
    /// Flags of components, by names such as `apiserver.event-ttl`, and backup flags, such as `backup-every`.
    /// Earlier releases keep and pass on the entries that they do not know.
    pub flags: BTreeMap<String, String>,
    pub keyring: Keyring,
}

/// The values that must be equal on all control planes, by the name of their setting.
pub type Terms = BTreeMap<String, String>;

/// A machine's report on its settings. Releases without `balsa config` send none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Applied {
    /// The version that the components run with; `None` until they serve.
    pub version: Option<u64>,
    pub terms: Terms,
}

/// The answer is the control plane's stored copy.
#[derive(Serialize, Deserialize)]
pub struct Request {
    pub cluster: Lineage,
    pub action: Action,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    Read,
    /// Fails if the control plane's components would refuse these settings.
    Check(SharedConfig),
    /// Checks and stores the settings. They take effect at the next start.
    Install(SharedConfig),
}

impl Request {
    pub fn new(cluster: &ClusterSettings, action: Action) -> Self {
        Self { cluster: Lineage { id: cluster.id.clone(), epoch: cluster.epoch }, action }
    }
}

impl SharedConfig {
    pub fn load(layout: &Layout) -> Result<Self> {
        let path = path(layout);
        let Some(text) = read_if_there(&path)? else { return Ok(Self::default()) };
        serde_json::from_str(&text).with_context(|| {
            format!(
                "{} is damaged: copy it from another machine of this role, or from a backup",
                path.display()
            )
        })
    }

    /// Never replaces a newer copy, which may hold a key that this one lacks.
    pub fn install(&self, layout: &Layout) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        if self.version > Self::load(layout)?.version {
            write_private(&path(layout), &serde_json::to_string_pretty(self)?)?;
        }
        Ok(())
    }

    /// Writes the API server's file of the keys. A control plane that has lost them must not store Secrets in clear.
    pub fn prepare_start(&self, layout: &Layout) -> Result<()> {
        ensure!(
            self.version > 0 || !exists(&provider_file(layout))?,
            "{} is missing, and had the keys of the Secrets: copy it from another control plane, or from a backup",
            path(layout).display()
        );
        self.keyring.write_provider_file(layout)
    }

    /// Versions follow the clock, so that they also exceed those that a restored cluster has forgotten.
    pub fn with_next_version(self) -> Self {
        let now = u64::try_from(Timestamp::now().as_microsecond()).unwrap_or_default();
        Self { version: now.max(self.version.saturating_add(1)), ..self }
    }

    /// Only control planes get flags and keys.
    pub fn for_role(self, role: Role) -> Self {
        match role.is_control_plane() {
            true => self,
            false => Self { version: self.version, fields: self.fields, ..Self::default() },
        }
    }

    pub fn applied_to(&self, cluster: &ClusterSettings) -> Result<ClusterSettings> {
        let (mut fields, network) = (fields_of(cluster), cluster.pod_network);
        fields.extend(self.fields.clone());
        let mut cluster: ClusterSettings = serde_json::from_value(fields.into())
            .context("this release cannot read the cluster's settings: upgrade this machine")?;
        // Each machine switches to or from an external network by itself, while it is down.
        if cluster.pod_network.is_own() != network.is_own() {
            cluster.pod_network = network;
        }
        cluster.has_cloud |= !cluster.load_balancer_ranges.is_empty();
        Ok(cluster)
    }

    /// Takes the values of the held fields from `cluster`, in which the flags of a restore may have changed them.
    pub fn following(self, cluster: &ClusterSettings) -> Self {
        let mut values = fields_of(cluster);
        let fields = self
            .fields
            .keys()
            .map(|field| (field.clone(), values.remove(field).unwrap_or_default()))
            .collect();
        Self { fields, ..self }.with_next_version()
    }

    /// The names and values of the backup flags.
    pub fn backup_flags(&self) -> impl Iterator<Item = (&String, &String)> {
        self.flags.iter().filter(|(name, _)| name.starts_with("backup-"))
    }

    /// The names and values of a component's flags.
    pub fn flags_of(&self, part: Part) -> impl Iterator<Item = (&str, &str)> {
        let prefix = format!("{part}.");
        self.flags.iter().filter_map(move |(name, value)| Some((name.strip_prefix(&prefix)?, value.as_str())))
    }
}

pub fn fields_of(cluster: &ClusterSettings) -> Map<String, Value> {
    serde_json::to_value(cluster).and_then(serde_json::from_value).expect("the settings are a JSON object")
}

/// Describes each setting that differs. `place` says where `theirs` apply.
pub fn differences(ours: &Terms, theirs: &Terms, place: &str) -> Vec<String> {
    let names = ours.keys().chain(theirs.keys().filter(|name| !ours.contains_key(*name)));
    let describe = |name: &String| {
        let [here, there] = [ours, theirs].map(|terms| terms.get(name).map_or("not set", String::as_str));
        (here != there).then(|| format!("{name} is {here} on this machine, but {there} {place}"))
    };
    names.filter_map(describe).collect()
}

/// Compares a control plane with the first of those that run the newest version.
pub fn disagreement(record: &Record, all: &[Record]) -> Option<String> {
    fn running(record: &Record) -> Option<(u64, &Terms, &str)> {
        let applied = record.report.config.as_ref().filter(|_| record.identity.role.is_control_plane())?;
        Some((applied.version?, &applied.terms, &record.identity.name))
    }
    let (version, ours, _) = running(record)?;
    let (newest, theirs, other) =
        all.iter().rev().filter_map(running).max_by_key(|(version, ..)| *version)?;
    if version < newest {
        return Some(format!(
            "it runs older settings than {other}: repeat the last balsa config or balsa secrets-encrypt command"
        ));
    }
    let found = differences(ours, theirs, &format!("on {other}")).join("; ");
    (!found.is_empty()).then(|| format!("{found}: give both the same flags, or use balsa config set"))
}

fn path(layout: &Layout) -> PathBuf {
    layout.data_dir.join(FILE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::machines::State;

    #[test]
    fn a_held_backend_does_not_undo_the_switch_to_an_external_network() {
        use balsa_network::pod_network::Mode;
        let mut config = SharedConfig::default();
        config.fields.insert("pod_network".to_owned(), "vxlan".into());
        for (pod_network, acting) in [(Mode::Auto, Mode::Vxlan), (Mode::External, Mode::External)] {
            let own = ClusterSettings { pod_network, ..ClusterSettings::default() };
            assert_eq!(config.applied_to(&own).unwrap().pod_network, acting);
        }
    }

    #[test]
    fn a_control_plane_that_has_lost_its_keys_does_not_start() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::under(folder.path()).unwrap();
        let mut config = SharedConfig::default().with_next_version();
        config.keyring.keys.push(crate::cluster::machines::keyring::Key::generate());
        config.prepare_start(&layout).unwrap();
        assert!(SharedConfig::load(&layout).unwrap().prepare_start(&layout).is_err());
    }

    #[test]
    fn an_older_copy_never_replaces_a_newer_one() {
        let folder = tempfile::tempdir().unwrap();
        let layout = Layout::under(folder.path()).unwrap();
        for (version, kept) in [(2, 2), (1, 2), (3, 3)] {
            SharedConfig { version, ..SharedConfig::default() }.install(&layout).unwrap();
            assert_eq!(SharedConfig::load(&layout).unwrap().version, kept);
        }
    }

    #[test]
    fn a_control_plane_that_lags_or_differs_is_reported() {
        let all =
            [("m1", 1, "a"), ("m2", 2, "a"), ("m3", 2, "b"), ("m4", 2, "a")].map(|(name, version, value)| {
                let State { identity, place, .. } = State::first(name);
                let mut record = Record::new(identity, place);
                record.report.config =
                    Some(Applied { version: Some(version), terms: [("x".into(), value.into())].into() });
                record
            });
        let wanted = ["older settings than m2", "None", "x is b on this machine, but a on m2", "None"];
        for (record, wanted) in all.iter().zip(wanted) {
            let said = format!("{:?}", disagreement(record, &all));
            assert!(said.contains(wanted), "{said}");
        }
    }
}
