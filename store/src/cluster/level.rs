//! Levels: what the programs of a cluster understand of one another while it is upgraded one member at a time.
//!
//! A command, a field or an on-disk format that older programs do not know begins a new level. Each member publishes the
//! level of its program; the leader uses what a level brought only once all members have it, and says so in every batch.
//! From then on the level is *in force*: it is written down in the state, is never taken back, and a program with a lower one
//! stops at the first such batch, snapshot or data directory with a sentence, instead of skipping what it cannot read.
//! So a cluster can go back to the older program until its last member is upgraded, and after that for as long as a member
//! holds the level ([`crate::membership::level_hold`]).
//!
//! | level | what it brought |
//! |---|---|
//! | 0 | programs that publish no level: commit 2e134a4 and earlier |
//! | 1 | levels themselves; the leader alone decides the shortest lease (`store/src/apply/lease_grant.rs`) |
//! | 2 | origins and the archive (`store/src/archive/mod.rs`) |
//! | 3 | the command message of `store/proto/log.proto`; checksums, scrubs and repair (`store/src/integrity/mod.rs`) |

use super::MemberTable;

/// The level of this program.
pub const LEVEL: u32 = 3;

/// From here on a lease has the time to live that stands in its command.
pub const LEADER_DECIDES_TTL: u32 = 1;

/// From here on there can be an archive.
pub(crate) const ARCHIVE: u32 = 2;

/// From here on a command needs no envelope.
pub(crate) const COMMAND_MESSAGE: u32 = 3;

/// From here on the members compare their states, and can be repaired.
pub(crate) const INTEGRITY: u32 = 3;

/// Something needs a newer program than this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster is at level {found} and this program knows levels up to {known}: all members were upgraded to a newer Balsa, so start that one",
    known = LEVEL
)]
pub struct TooNew {
    pub found: u32,
}

/// Whether this program understands what is of level `found`.
pub fn check(found: u32) -> Result<(), TooNew> {
    if found > LEVEL { Err(TooNew { found }) } else { Ok(()) }
}

/// The level that the leader may use: the one in force, or a higher one that all members have.
pub fn usable(table: &MemberTable) -> u32 {
    common(table).min(LEVEL).max(table.level())
}

/// The level that every member has, as far as the table knows.
pub fn common(table: &MemberTable) -> u32 {
    table.iter().map(|member| member.level).min().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use balsa_wire::store::MemberRecord;

    use super::*;

    #[test]
    fn a_level_is_used_once_all_members_have_it_and_for_good() {
        for (levels, in_force, want) in [
            (vec![], 0, 0),
            (vec![1, 1, 0], 0, 0),
            (vec![1, 1, 1], 0, 1),
            // One that was added and has not said anything yet.
            (vec![1, 1, 1, 0], 1, 1),
            // Others are ahead: this program leads with what it knows.
            (vec![LEVEL + 1, LEVEL + 2], 0, LEVEL),
        ] {
            let member = |(id, level): (usize, &u32)| MemberRecord {
                member_id: id as u64 + 1,
                level: *level,
                ..Default::default()
            };
            let mut table = MemberTable::new(levels.iter().enumerate().map(member), BTreeSet::new());
            table.raise_level(in_force);
            assert_eq!(usable(&table), want, "{levels:?}, {in_force} in force");
        }
    }
}
