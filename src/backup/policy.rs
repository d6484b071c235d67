//! Checks the backup flags, and derives the period, retention and destination from them.

use std::num::NonZeroUsize;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_base::flags::complaints;
use clap::{Args, FromArgMatches};

use super::destination::Destination;
use super::retention::Retention;
use crate::backup::age::Recipient;
use crate::cluster::machines::backup_policy::{Content, Location, Policy, Recipients};
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::machines::{ClusterSettings, State};
use crate::host::layout::Layout;

const DEFAULT_COUNT: usize = 28;
/// Keeps the header far below the size that a reader accepts.
const MOST_RECIPIENTS: usize = 100;

impl Policy {
    /// The names of the flags, without dashes.
    pub fn names() -> Vec<String> {
        Self::command().get_arguments().filter_map(clap::Arg::get_long).map(str::to_owned).collect()
    }

    /// Parses names and values as `balsa up` does.
    pub fn from_flags<'a>(flags: impl IntoIterator<Item = (&'a String, &'a String)>) -> Result<Self> {
        let words = flags.into_iter().map(|(name, value)| format!("--{name}={value}"));
        let parsed = Self::command().try_get_matches_from(words);
        Ok(Self::from_arg_matches(&parsed.map_err(|error| anyhow!(complaints::first_part(&error)))?)?)
    }

    /// The flags that act: those that the cluster holds, and otherwise the machine's own.
    pub fn in_force(state: &State, shared: &SharedConfig) -> Result<Self> {
        let held = Self::from_flags(shared.backup_flags());
        Ok(held.context("this release cannot read the cluster's backup settings")?.or(&state.backup))
    }

    /// Lays these flags over the ones that the machine remembers. Only new flags are checked, so that missing
    /// credentials do not keep a machine from starting again.
    pub fn apply(&self, layout: &Layout, state: &mut State, shared: &SharedConfig) -> Result<()> {
        let new = self.or(&state.backup);
        // Machines of all roles may share one configuration file. The schedule warns on the others.
        if new != state.backup && state.identity.role.is_control_plane() {
            Self::from_flags(shared.backup_flags()).unwrap_or_default().or(&new).check_schedule()?;
            if new.location != state.backup.location {
                new.location.destination(layout)?;
            }
            new.recipients.parse()?;
            state.backup = new;
        }
        Ok(())
    }

    pub fn check_schedule(&self) -> Result<()> {
        ensure!(
            self.backup_every.is_some() || (self.backup_keep.is_none() && self.backup_keep_for.is_none()),
            "only the schedule deletes old backups: give --backup-every too"
        );
        Ok(())
    }

    pub fn period(&self) -> Option<Duration> {
        self.backup_every.filter(|period| !period.is_zero())
    }

    pub fn retention(&self) -> Retention {
        let count = self.backup_keep.map_or(DEFAULT_COUNT, NonZeroUsize::get);
        Retention { count, age: self.backup_keep_for.filter(|age| !age.is_zero()) }
    }

    fn or(&self, saved: &Self) -> Self {
        Self {
            backup_every: self.backup_every.or(saved.backup_every),
            backup_keep: self.backup_keep.or(saved.backup_keep),
            backup_keep_for: self.backup_keep_for.or(saved.backup_keep_for),
            location: self.location.or(&saved.location),
            recipients: self.recipients.or(&saved.recipients),
            content: self.content.or(saved.content),
        }
    }

    fn command() -> clap::Command {
        Self::augment_args(clap::Command::new("balsa").no_binary_name(true))
    }
}

impl Content {
    pub fn or(self, saved: Self) -> Self {
        Self { backup_history: self.backup_history.or(saved.backup_history) }
    }
}

impl Recipients {
    pub fn or(&self, saved: &Self) -> Self {
        if self.backup_recipient.is_some() { self.clone() } else { saved.clone() }
    }

    pub fn encrypts(&self) -> bool {
        self.backup_recipient.iter().flatten().any(|key| !key.is_empty())
    }

    /// Errors do not quote the value, which may be a private key by mistake.
    pub fn parse(&self) -> Result<Vec<Recipient>> {
        let keys = self.backup_recipient.iter().flatten().filter(|key| !key.is_empty());
        ensure!(
            keys.clone().count() <= MOST_RECIPIENTS,
            "--backup-recipient: give at most {MOST_RECIPIENTS} keys"
        );
        keys.map(|key| key.trim().parse::<Recipient>().context("--backup-recipient")).collect()
    }
}

impl Location {
    /// The location for new backups. A spare keeps its own apart from those of the original cluster.
    pub fn for_writing(&self, cluster: &ClusterSettings) -> Self {
        if cluster.is_spare { Self { backup_dir: None, ..self.clone() } } else { self.clone() }
    }

    pub fn or(&self, saved: &Self) -> Self {
        let newer = |given: &Option<String>, saved: &Option<String>| {
            given.as_ref().or(saved.as_ref()).filter(|value| !value.is_empty()).cloned()
        };
        Self {
            backup_dir: newer(&self.backup_dir, &saved.backup_dir),
            backup_s3_endpoint: newer(&self.backup_s3_endpoint, &saved.backup_s3_endpoint),
        }
    }

    pub fn destination(&self, layout: &Layout) -> Result<Destination> {
        match &self.backup_dir {
            Some(place) => Destination::new(place, self.backup_s3_endpoint.as_deref()),
            None => Ok(Destination::Folder(layout.data_dir.join("backups"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_are_checked_and_remembered() {
        let (layout, mut state) = (Layout { data_dir: "/data".into() }, State::first("m1"));
        let mut start = |line: &str| -> Result<String> {
            Policy::from_arg_matches(&Policy::command().try_get_matches_from(line.split_whitespace())?)?
                .apply(&layout, &mut state, &SharedConfig::default())?;
            let policy = &state.backup;
            Ok(format!(
                "{:?} {} {}",
                policy.period(),
                policy.retention().count,
                policy.location.destination(&layout)?
            ))
        };
        for (line, outcome) in [
            ("", "None 28 /data/backups/"),
            ("--backup-keep=3", "give --backup-every too"),
            ("--backup-every=1d --backup-dir=/b", "Some(86400s) 28 /b/"),
            ("--backup-keep=3", "Some(86400s) 3 /b/"),
            ("--backup-keep=0", "invalid value"),
            ("--backup-every=6", "such as 30m"),
            ("--backup-every=-1h", "such as 30m"),
            ("--backup-every=1ms", "such as 30m"),
            ("--backup-dir=gs://b", "name a folder or s3://"),
            ("--backup-dir=s3://", "names no bucket"),
            ("--backup-every=0", "None 3 /b/"),
            ("--backup-recipient=age1x", "--backup-recipient"),
        ] {
            let said = start(line).unwrap_or_else(|error| error.to_string());
            assert!(said.contains(outcome), "{line}: {said}");
        }
    }
}
