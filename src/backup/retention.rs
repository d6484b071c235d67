//! Decides which files a new backup makes superfluous.
//!
//! Only files of the same cluster that are older than a checked backup are chosen. The newest good backup therefore
//! stays, even when several machines share a destination. An [`Unverified`] file takes the place of no other.

use std::time::Duration;

use super::limits::ABANDONED_AFTER;
use super::name::{Name, UNFINISHED};
use super::unverified::Unverified;

/// A backup goes when it exceeds either bound.
#[derive(Debug, Clone, Copy)]
pub struct Retention {
    pub count: usize,
    pub age: Option<Duration>,
}

impl Retention {
    /// `good` was just written and read back.
    pub fn expired(self, files: &[String], good: &Name, unverified: &Unverified) -> Vec<String> {
        let older = |file: &str| Name::parse(file).filter(|name| name.cluster == good.cluster && name < good);
        let age = |name: &Name| good.time.duration_since(name.time).unsigned_abs();
        let mut backups: Vec<Name> = files.iter().filter_map(|file| older(file)).collect();
        backups.sort();
        // `good` is the first.
        let mut newer = 1;
        let expired = backups.iter().rev().filter(|name| {
            let is_surplus = newer >= self.count;
            newer += usize::from(!unverified.has(name));
            is_surplus || self.age.is_some_and(|most| age(name) > most)
        });
        let abandoned = files.iter().filter(|file| {
            file.strip_suffix(UNFINISHED).and_then(older).is_some_and(|name| age(&name) > ABANDONED_AFTER)
        });
        expired.map(Name::to_string).chain(abandoned.cloned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: [&str; 10] = [
        "balsa-a-20260110T000000.000Z.tar.gz",
        "balsa-a-20260109T000000.000Z.tar.gz.age",
        "balsa-a-20260101T000000.000Z.tar.gz",
        "balsa-a-20260102T000000.000Z.tar.gz.part",
        "balsa-a-20260109T230000.000Z.tar.gz.part",
        "balsa-a-20260111T000000.000Z.tar.gz",
        "balsa-b-20260101T000000.000Z.tar.gz",
        "balsa-a-20260101T000000Z.tar.gz",
        "balsa-a-20260101T000000.000Z.tar.gz.keep",
        "balsa-a-before-upgrade.tar.gz",
    ];

    #[test]
    fn only_older_files_of_this_cluster_expire() {
        // Count, hours, and the indexes of the files that go.
        let cases: [(usize, Option<u64>, &[usize]); 5] = [
            (3, None, &[3]),
            (2, None, &[2, 3]),
            (1, None, &[1, 2, 3]),
            (9, Some(48), &[2, 3]),
            (9, Some(1), &[1, 2, 3]),
        ];
        let good = Name::parse(FILES[0]).unwrap();
        for (count, hours, gone) in cases {
            let retention = Retention { count, age: hours.map(Duration::from_hours) };
            let gone: Vec<&str> = gone.iter().map(|index| FILES[*index]).collect();
            let expired = retention.expired(&FILES.map(str::to_owned), &good, &Unverified::default());
            assert_eq!(expired, gone, "{retention:?}");
        }
    }

    #[test]
    fn an_unverified_file_displaces_no_verified_one() {
        let files = [5, 4, 3, 2, 1].map(|day| format!("balsa-a-2026010{day}T000000.000Z.tar.gz"));
        let good = Name::parse(&files[0]).unwrap();
        let unverified = Unverified([1, 2, 4].map(|at| files[at].clone()).into());
        for (count, first_gone) in [(1, 1), (2, 4), (3, 5)] {
            let expired = Retention { count, age: None }.expired(&files, &good, &unverified);
            assert_eq!(expired, files[first_gone..], "{count}");
        }
    }
}
