//! Judges a caller by its [`Lineage`], and remembers the *strangers*: callers with this cluster's id and another history.
//!
//! A cluster gets its lineage only after all of its members have taken part. So if a stranger is a member here, one of the two
//! directories was exchanged, and the majority goes on. If it never took part here, this cluster began on emptied disks.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::cluster::MemberTable;
use crate::cluster::lineage::Lineage;
use crate::config::ids;
use crate::limits::STRANGER_MEMORY;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    /// The caller has this lineage, or this member lags too far to tell.
    Same,
    Stranger,
    /// The caller is left of a cluster whose other members have begun again without it.
    Survivor,
}

/// Read `applied_entries` before `table`, so that the table includes them.
pub(crate) fn relation(
    applied_entries: u64,
    table: &MemberTable,
    from: u64,
    theirs: Lineage,
    cluster_id: u64,
) -> Relation {
    match table.lineage {
        Some(own) if own == theirs => return Relation::Same,
        None if applied_entries < theirs.log_index => return Relation::Same,
        Some(_) | None => {}
    }
    let has_taken_part = table.lineage.is_some() && table.get(from).is_some();
    // An operator who has added or removed a member has accepted this cluster.
    let has_only_founders = table.removed().next().is_none()
        && ids::cluster_id(table.iter().map(|member| member.member_id)) == cluster_id;
    if has_only_founders && !has_taken_part { Relation::Survivor } else { Relation::Stranger }
}

/// When each member has last called as a stranger.
#[derive(Default)]
pub(crate) struct Strangers(Mutex<BTreeMap<u64, Instant>>);

impl Strangers {
    pub(crate) fn note(&self, member: u64) {
        if !self.contains(member) {
            tracing::warn!(
                "member {member:x} is refused: its data directory and this one are of two clusters that were founded with equal flags"
            );
        }
        self.0.lock().insert(member, Instant::now());
    }

    pub(crate) fn are_majority(&self, table: &MemberTable) -> bool {
        2 * table.voters().filter(|voter| self.contains(voter.member_id)).count() > table.voters().count()
    }

    fn contains(&self, member: u64) -> bool {
        self.0.lock().get(&member).is_some_and(|called| called.elapsed() < STRANGER_MEMORY)
    }
}

#[cfg(test)]
mod tests {
    use balsa_wire::store::MemberRecord;

    use super::*;

    #[test]
    fn only_a_caller_that_never_took_part_stops_an_unchanged_cluster() {
        let theirs = Lineage { log_index: 7, unix_ms: 1 };
        let other = Lineage { unix_ms: 2, ..theirs };
        for (own, applied_entries, members, from, expected) in [
            (Some(theirs), 9, [1, 2, 3], 2, Relation::Same),
            (None, 6, [1, 2, 3], 2, Relation::Same),
            (None, 7, [1, 2, 3], 2, Relation::Survivor),
            (Some(other), 9, [1, 2, 3], 2, Relation::Stranger),
            (Some(other), 9, [1, 2, 3], 5, Relation::Survivor),
            (Some(other), 9, [1, 2, 4], 5, Relation::Stranger),
        ] {
            let records = members.map(|member_id| MemberRecord { member_id, ..Default::default() });
            let mut table = MemberTable::new(records, Default::default());
            table.lineage = own;
            let found = relation(applied_entries, &table, from, theirs, ids::cluster_id([1, 2, 3]));
            assert_eq!(
                found, expected,
                "{own:?} after {applied_entries} entries, with {members:?}, called by {from}"
            );
        }
    }
}
