//! Reads and runs scenarios: a cluster, its workloads, its faults and the properties to check.
//!
//! Scenarios are YAML files that an engineer writes without Rust (`docs/how-to/chaos.md`); a library of them is in
//! `chaos-tests/scenarios/`. An unknown word in one is an error. [`schedule`] turns it into a list of times, [`strikes`]
//! strikes at them, [`run`] does the whole.

pub mod finish;
pub(crate) mod notation;
pub mod run;
pub mod schedule;
pub mod strikes;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use balsa_chaos_engine::properties::Property;
use balsa_workloads::duration;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::Release;
pub use crate::compat::extras;
pub use crate::compat::scenario::{Plan, Scenario};
use crate::disk::Metadata;
use crate::faults::spec::FaultSpec;
use crate::topology::{Kind, Topology};
use crate::workloads::Workload;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct StoreScenario {
    pub name: String,
    /// Describes its purpose in a sentence or two.
    pub about: String,
    #[serde(default = "three")]
    pub members: u8,
    #[serde(default)]
    pub disk: Disk,
    /// The program that members run at first.
    #[serde(default)]
    pub starts_with: Release,
    /// Clients and members speak TLS and show certificates to each other.
    #[serde(default)]
    pub tls: bool,
    #[serde(deserialize_with = "duration::deserialize")]
    pub duration: Duration,
    /// After which a client gives up on an answer.
    #[serde(default = "one_second", deserialize_with = "duration::deserialize")]
    pub request_timeout: Duration,
    pub workloads: Vec<Workload>,
    #[serde(default, deserialize_with = "crate::scenario::notation::plans")]
    pub faults: Vec<FaultPlan>,
    /// Those that have something to say about the workloads, if left out.
    #[serde(default)]
    pub properties: Vec<Property>,
    /// The longest time without any acknowledged write.
    #[serde(default, deserialize_with = "duration::optional")]
    pub writes_resume_within: Option<Duration>,
}

/// What members store on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
#[value(rename_all = "snake_case")]
pub enum Disk {
    /// An ordinary directory
    #[default]
    Plain,
    /// An in-memory disk that loses unsynced data in a power cut; any fsync makes directory entries durable, as on ext4
    Forgetful,
    /// Like forgetful, but a directory entry is durable only after an fsync of its directory
    ForgetfulStrict,
}

impl Disk {
    pub fn forgetful(self) -> Option<Metadata> {
        match self {
            Self::Plain => None,
            Self::Forgetful => Some(Metadata::Journaled),
            Self::ForgetfulStrict => Some(Metadata::Strict),
        }
    }
}

/// When a fault strikes.
#[derive(Clone, Debug, Deserialize)]
#[doc(hidden)]
pub struct FaultPlan {
    /// Once, at this time.
    #[serde(default, deserialize_with = "duration::optional")]
    pub at: Option<Duration>,
    /// Again and again, at this distance.
    #[serde(default, deserialize_with = "duration::optional")]
    pub every: Option<Duration>,
    /// How long until it is undone.
    #[serde(rename = "for", deserialize_with = "duration::deserialize")]
    pub lasts: Duration,
    /// What: the words that are left belong to the verb, which refuses those that it does not know.
    #[serde(flatten)]
    pub verb: FaultSpec,
}

impl FaultPlan {
    /// Whether it can be where members store on `disk`, and strikes something of `topology` within `length`.
    pub fn check(&self, disk: Disk, topology: &Topology, length: Duration) -> Result<()> {
        let verb = self.verb.name();
        ensure!(self.at.is_some() != self.every.is_some(), "fault {verb}: give one of at and every");
        ensure!(self.every != Some(Duration::ZERO), "fault {verb}: every must be longer than nothing");
        let begins_too_late = match (self.at, self.every) {
            (Some(at), _) => (at >= length).then_some(at),
            // The first of them begins before its full distance is over.
            (None, every) => every.filter(|every| *every > length),
        };
        if let Some(begin) = begins_too_late {
            bail!("fault {verb}: it would begin after {begin:?}, and the run ends after {length:?}");
        }
        if let Some(target) = self.verb.target() {
            target.check(topology).with_context(|| format!("fault {verb} would strike nothing"))?;
        }
        let has_disk = disk.forgetful().is_some();
        ensure!(has_disk || !self.verb.needs_disk(), "fault {verb}: needs `disk: forgetful`");
        Ok(())
    }
}

impl StoreScenario {
    pub fn parse(text: &str) -> Result<Self> {
        let scenario: Self = balsa_base::yaml::from_str(text).context("the scenario is not understood")?;
        scenario.validate()?;
        Ok(scenario)
    }

    /// The same for another length of the run.
    pub fn lasting(self, duration: Duration) -> Result<Self> {
        let scenario = Self { duration, ..self };
        scenario.validate()?;
        Ok(scenario)
    }

    /// Whether the command line must name an older program.
    pub fn needs_older(&self) -> bool {
        self.starts_with == Release::Older || self.faults.iter().any(|plan| plan.verb.needs_older())
    }

    fn validate(&self) -> Result<()> {
        ensure!(matches!(self.members, 1 | 3 | 5), "members: {} must be 1, 3 or 5", self.members);
        ensure!(!self.workloads.is_empty(), "workloads: give at least one, or nothing happens");
        let topology = Topology { kind: Kind::Store, members: self.members, workers: 0 };
        for plan in &self.faults {
            plan.check(self.disk, &topology, self.duration)?;
            let has_tls = self.tls || !plan.verb.needs_tls();
            ensure!(has_tls, "fault {}: needs `tls: true`", plan.verb.name());
        }
        let name_is_safe = self.name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        ensure!(
            name_is_safe && !self.name.is_empty(),
            "name: {:?} must be letters, digits and dashes",
            self.name
        );
        Ok(())
    }
}

/// The library that ships.
pub fn library() -> PathBuf {
    installed_library().unwrap_or(Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("scenarios"))
}

/// How the user calls this program, for the commands in messages.
pub fn command() -> &'static str {
    if installed_library().is_some() { "balsa chaos" } else { "./dev chaos" }
}

/// The package has the scenarios beside its programs.
fn installed_library() -> Option<PathBuf> {
    Some(std::env::current_exe().ok()?.with_file_name("scenarios")).filter(|folder| folder.is_dir())
}

/// Text of a scenario: a file's path, or the name of one of the library.
pub fn find(name: &str) -> Result<String> {
    let path = Path::new(name);
    let path = if path.exists() { path.to_owned() } else { library().join(format!("{name}.yaml")) };
    std::fs::read_to_string(&path).with_context(|| {
        format!("{name} is neither a file nor a scenario of the library: see {} list", command())
    })
}

fn three() -> u8 {
    3
}

fn one_second() -> Duration {
    Duration::from_secs(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::scenario::KubeScenario;

    const SMALL: &str = "
name: small
about: the least that a scenario needs
duration: 5s
workloads:
  - {kind: register, clients: 2}
faults:
  - {at: 1s, for: 2s, verb: partition, shape: full, target: leader}
";

    #[test]
    fn a_small_scenario_is_understood() {
        let scenario = StoreScenario::parse(SMALL).unwrap();
        assert_eq!(scenario.members, 3);
        assert_eq!(scenario.faults[0].verb.name(), "partition");
    }

    #[test]
    fn an_unknown_word_is_refused() {
        for (from, to) in [
            ("about", "abuot"),
            ("clients", "cleints"),
            ("target", "traget"),
            ("kind: register", "kind: rigester"),
        ] {
            let text = SMALL.replacen(from, to, 1);
            let error = format!("{:#}", StoreScenario::parse(&text).unwrap_err());
            assert!(error.contains("unknown") || error.contains("missing"), "{to}: {error}");
        }
    }

    #[test]
    fn a_fault_that_would_strike_nothing_is_refused() {
        for (from, to, expected) in [
            ("target: leader", "target: m9", "there is no machine m9, only m1, m2, m3"),
            ("target: leader", "target: m1/apiserver", "there is no m1/apiserver"),
            ("target: leader", "target: worker", "there is no worker"),
            ("target: leader", "target: apiserver", "there is no apiserver"),
            ("target: leader}", "target: follower}\nmembers: 1", "has no follower"),
            ("target: leader}", "target: minority}\nmembers: 1", "have no minority"),
            ("at: 1s", "at: 5s", "would begin after 5s, and the run ends after 5s"),
            ("at: 1s", "every: 1m", "would begin after 60s"),
        ] {
            let text = SMALL.replacen(from, to, 1);
            let error = format!("{:#}", StoreScenario::parse(&text).unwrap_err());
            assert!(error.contains(expected), "{to}: {error}");
        }
        let shorter = StoreScenario::parse(SMALL).unwrap().lasting(Duration::from_millis(500));
        assert!(format!("{:#}", shorter.unwrap_err()).contains("would begin after 1s"));
    }

    #[test]
    fn every_scenario_of_the_library_is_understood_and_named_like_its_file() {
        for entry in std::fs::read_dir(library()).unwrap() {
            let path = entry.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap();
            let name = match KubeScenario::is_one(&text) {
                true => KubeScenario::parse(&text).map(|scenario| scenario.name),
                false => StoreScenario::parse(&text).map(|scenario| scenario.name),
            };
            let name = name.unwrap_or_else(|error| panic!("{}: {error:#}", path.display()));
            assert_eq!(Some(name.as_str()), path.file_stem().unwrap().to_str());
        }
    }
}
