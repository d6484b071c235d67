//! Checks the backup flags, and derives the period, retention and destination from them.

use std::num::NonZeroUsize;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::destination::Destination;
use super::retention::Retention;
use crate::backup::age::Recipient;
use crate::cluster::machines::State;
use crate::cluster::machines::backup_policy::{Content, Location, Policy, Recipients};
use crate::host::layout::Layout;

const DEFAULT_COUNT: usize = 28;
/// Keeps the header far below the size that a reader accepts.
const MOST_RECIPIENTS: usize = 100;

impl Policy {
    /// Lays these flags over the ones that the machine remembers. Only new flags are checked, so that missing
    /// credentials do not keep a machine from starting again.
    pub fn apply(&self, layout: &Layout, state: &mut State) -> Result<()> {
        let saved = &state.backup;
        let new = Self {
            backup_every: self.backup_every.or(saved.backup_every),
            backup_keep: self.backup_keep.or(saved.backup_keep),
            backup_keep_for: self.backup_keep_for.or(saved.backup_keep_for),
            location: self.location.or(&saved.location),
            recipients: self.recipients.or(&saved.recipients),
            content: self.content.or(saved.content),
        };
        // Machines of all roles may share one configuration file. The schedule warns on the others.
        if new != *saved && state.identity.role.is_control_plane() {
            ensure!(
                new.backup_every.is_some() || (new.backup_keep.is_none() && new.backup_keep_for.is_none()),
                "only the schedule deletes old backups: give --backup-every too"
            );
            if new.location != saved.location {
                new.location.destination(layout)?;
            }
            new.recipients.parse()?;
            state.backup = new;
        }
        Ok(())
    }

    pub fn period(&self) -> Option<Duration> {
        self.backup_every.filter(|period| !period.is_zero())
    }

    pub fn retention(&self) -> Retention {
        let count = self.backup_keep.map_or(DEFAULT_COUNT, NonZeroUsize::get);
        Retention { count, age: self.backup_keep_for.filter(|age| !age.is_zero()) }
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
    /// The saved location for new backups. A spare keeps its own apart from those of the original cluster.
    pub fn for_writing(state: &State) -> Self {
        let saved = state.backup.location.clone();
        if state.cluster.is_spare { Self { backup_dir: None, ..saved } } else { saved }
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
    use clap::{Args, FromArgMatches};

    use super::*;

    #[test]
    fn flags_are_checked_and_remembered() {
        let (layout, mut state) = (Layout { data_dir: "/data".into() }, State::first("m1"));
        let mut start = |line: &str| -> Result<String> {
            let command = Policy::augment_args(clap::Command::new("up").no_binary_name(true));
            Policy::from_arg_matches(&command.try_get_matches_from(line.split_whitespace())?)?
                .apply(&layout, &mut state)?;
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
