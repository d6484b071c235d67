//! Waits until the World shows the writes of a plan, so that the next plan does not repeat them.

use balsa_client::ObjectKey;
use tokio::time::Instant;
use tracing::warn;

use crate::limits::OWN_WRITE_WAIT;
use crate::reconcile::world::{Progress, World};
use crate::target::{KindRef, Target};
use crate::writable::Writable;

/// A write that the World must show before the key may be planned again.
#[derive(Clone, Debug)]
pub struct Awaited {
    group: String,
    kind: String,
    /// When the apiserver had answered.
    written_at: Instant,
    sign: Sign,
}

/// How a table shows a write.
#[derive(Clone, Debug)]
enum Sign {
    Revision(u64),
    Leaving { key: ObjectKey, uid: String },
}

impl Awaited {
    fn new(group: &str, kind: &str, sign: Sign) -> Self {
        Self { group: group.to_owned(), kind: kind.to_owned(), written_at: Instant::now(), sign }
    }

    fn is_in(&self, table: &dyn Progress) -> bool {
        let is_shown = match &self.sign {
            Sign::Revision(revision) => table.seen_revision() >= *revision,
            Sign::Leaving { key, uid } => table.is_leaving(key, uid),
        };
        // A store that was restored from a snapshot may never have heard of the write.
        is_shown || table.is_listed_since(self.written_at)
    }
}

pub fn leaving(target: &Target) -> Awaited {
    let sign = Sign::Leaving { key: target.key.clone(), uid: target.uid.clone() };
    Awaited::new(&target.kind.group, &target.kind.kind, sign)
}

pub fn revision_of_kind(kind: &KindRef, revision: u64) -> Awaited {
    Awaited::new(&kind.group, &kind.kind, Sign::Revision(revision))
}

pub fn revision_of_object(object: &dyn Writable, revision: u64) -> Awaited {
    Awaited::new(object.group(), object.kind(), Sign::Revision(revision))
}

/// Returns when the World shows all `writes`, or after [`OWN_WRITE_WAIT`].
pub async fn wait(world: &World, writes: &[Awaited]) {
    let deadline = Instant::now() + OWN_WRITE_WAIT;
    for write in writes {
        let Awaited { group, kind, .. } = write;
        let Some(table) = world.progress(group, kind) else { continue };
        loop {
            let change = table.next_change();
            if write.is_in(table) {
                break;
            }
            if tokio::time::timeout_at(deadline, change).await.is_err() {
                return warn!(
                    group,
                    kind, "the watch has not shown an own write for {OWN_WRITE_WAIT:?}; going on"
                );
            }
        }
    }
}
