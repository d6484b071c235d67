//! `unverified-backups.json`: the backups that this machine has stored or read, and could not verify.
//!
//! Such a file may be good, so it is not deleted. It may be bad, so it neither satisfies the schedule nor displaces a
//! verified backup.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use balsa_apiserver::pki::write_private;
use balsa_base::blocking::in_place;
use jiff::Timestamp;

use super::limits::{UNVERIFIED_NAMES, UNVERIFIED_PER_PERIOD};
use super::name::Name;
use crate::host::layout::Layout;
use crate::host::lock::FilesLock;
use crate::host::presence::read_if_there;

/// File names. Those of one cluster sort by time.
#[derive(Debug, Default)]
pub struct Unverified(pub BTreeSet<String>);

impl Unverified {
    pub fn file(layout: &Layout) -> PathBuf {
        layout.data_dir.join("unverified-backups.json")
    }

    /// A damaged list counts as empty, because it must not stop backups.
    pub fn load(layout: &Layout) -> Result<Self> {
        let text = read_if_there(&Self::file(layout))?;
        Ok(Self(text.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()))
    }

    pub fn add(layout: &Layout, name: &Name) -> Result<()> {
        Self::change(layout, |names| names.insert(name.to_string()))
    }

    pub fn remove(layout: &Layout, name: &Name) -> Result<()> {
        Self::change(layout, |names| names.remove(&name.to_string()))
    }

    pub fn has(&self, name: &Name) -> bool {
        self.0.contains(&name.to_string())
    }

    /// Whether the schedule must stop storing backups for now. Each of its retries would add one more.
    pub fn pile_up(&self, stored: &[Name], period: Duration, now: Timestamp) -> bool {
        let is_recent = |name: &Name| now.duration_since(name.time).unsigned_abs() < period;
        stored.iter().filter(|name| is_recent(name) && self.has(name)).count() >= UNVERIFIED_PER_PERIOD
    }

    /// `edit` returns whether it has changed the names.
    fn change(layout: &Layout, edit: impl FnOnce(&mut BTreeSet<String>) -> bool) -> Result<()> {
        let _lock = FilesLock::acquire(layout)?;
        let Self(mut names) = Self::load(layout)?;
        if edit(&mut names) {
            let newest: Vec<&String> = names.iter().rev().take(UNVERIFIED_NAMES).collect();
            let text = serde_json::to_string_pretty(&newest)?;
            in_place(|| write_private(&Self::file(layout), &text))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_files_that_still_exist_stop_the_schedule() {
        let stored = [1, 2, 3, 4]
            .map(|hour| Name::parse(&format!("balsa-a-20260101T0{hour}0000.000Z.tar.gz")).unwrap());
        let unverified = Unverified(stored[..3].iter().map(Name::to_string).collect());
        let now = stored[3].time;
        assert!(unverified.pile_up(&stored, Duration::from_hours(4), now));
        assert!(!unverified.pile_up(&stored, Duration::from_hours(3), now));
        assert!(!unverified.pile_up(&stored[1..], Duration::from_hours(4), now));
    }
}
