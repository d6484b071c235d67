//! Tells the cluster what this member is: its name, its client URLs, and the level of its program.
//!
//! Once at the start, and again while the cluster could use a higher level and does not: its leader lacks what this member has
//! said. That happens in an upgrade, since a program without levels drops them from its table of members, and hands that on
//! with its data directory or as a snapshot. It also happens when a [`level_hold`] is released.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use balsa_wire::store::command::Op;
use balsa_wire::store::{MemberAttributes, MemberUpdate};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::level_hold;
use crate::auth::Caller;
use crate::cluster::{MemberTable, level};
use crate::consensus::ConsensusHandle;
use crate::error::Error;
use crate::host::watch;
use crate::limits::LEVEL_LOOK_INTERVAL;

/// Cheap to clone.
#[derive(Clone)]
pub struct Publisher {
    pub consensus: ConsensusHandle,
    pub table: watch::Receiver<Arc<MemberTable>>,
    pub attributes: MemberAttributes,
    /// May hold the file of [`level_hold`].
    pub data_dir: PathBuf,
    /// Pause between two tries.
    pub retry_interval: Duration,
}

impl Publisher {
    /// Returns once the cluster knows it, which also shows that there is a majority.
    pub async fn publish(&self) {
        let op = || Op::MemberAttributes(self.current());
        while let Err(error) = self.consensus.propose(Caller::Server, op()).await {
            tracing::info!(%error, "the member waits for its cluster");
            tokio::time::sleep(self.retry_interval).await;
        }
    }

    /// Records `peer_urls` as this member's, unless the table has them. Fails if another member has one of them.
    /// Call it after [`Self::publish`], which brings the table up to date.
    pub async fn move_to(&self, mut peer_urls: Vec<String>) -> Result<(), Error> {
        peer_urls.sort();
        let member_id = self.attributes.member_id;
        let differs = || self.table.borrow().get(member_id).is_some_and(|own| own.peer_urls != peer_urls);
        while differs() {
            let update = Op::MemberUpdate(MemberUpdate { member_id, peer_urls: peer_urls.clone() });
            match self.consensus.propose(Caller::Server, update).await {
                Ok(_) => {
                    tracing::info!(peer_urls = peer_urls.join(","), "the member has new peer URLs");
                    break;
                }
                Err(taken @ Error::PeerUrlExist) => return Err(taken),
                Err(_) => tokio::time::sleep(self.retry_interval).await,
            }
        }
        Ok(())
    }

    /// The attributes to publish now: during a hold they claim no more than the level in force.
    fn current(&self) -> MemberAttributes {
        let mut attributes = self.attributes.clone();
        if level_hold::is_held(&self.data_dir) {
            attributes.level = self.table.borrow().level();
        }
        attributes
    }

    /// To be run once the member has published itself.
    pub async fn run(self, shutdown: CancellationToken) {
        let mut looks = tokio::time::interval(LEVEL_LOOK_INTERVAL);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // The first one is at once.
        looks.tick().await;
        while shutdown.run_until_cancelled(looks.tick()).await.is_some() {
            let own = self.current();
            if must_repeat(&self.table.borrow(), &own) {
                shutdown.run_until_cancelled(self.publish()).await;
            }
        }
    }
}

fn must_repeat(table: &MemberTable, own: &MemberAttributes) -> bool {
    let is_forgotten = table.get(own.member_id).is_some_and(|member| member.level != own.level);
    is_forgotten || level::common(table).min(own.level) > table.level()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use balsa_wire::store::MemberRecord;

    use super::*;

    #[test]
    fn what_a_member_said_is_repeated_until_its_level_is_in_force() {
        let own = MemberAttributes { member_id: 1, level: 1, ..Default::default() };
        for (levels, in_force, want) in [
            ([1, 1], 0, true),
            ([1, 1], 1, false),
            // The other one is not upgraded yet.
            ([1, 0], 0, false),
            // From an old member's snapshot.
            ([0, 0], 0, true),
        ] {
            let record = |(id, level)| MemberRecord { member_id: id, level, ..Default::default() };
            let mut table = MemberTable::new((1..).zip(levels).map(record), BTreeSet::new());
            table.raise_level(in_force);
            assert_eq!(must_repeat(&table, &own), want, "{levels:?}, {in_force} in force");
        }
    }
}
