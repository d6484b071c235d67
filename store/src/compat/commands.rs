//! The released items that take or return the commands of cluster version 2.

use std::io;

use balsa_wire::store::{Command, CommandBatch};
use tokio::sync::oneshot;

use crate::apply::{AppliedPosition, Applier, FatalError};
use crate::consensus::leader_stamp::LeaderStamp;
use crate::consensus::proposer::{CommandResult, Queued};
use crate::consensus::types::EncodedBatch;
use crate::consensus::wal::look::Look;

/// A command that waits for its place in the log.
pub struct Proposal {
    pub command: Command,
    pub reply: oneshot::Sender<CommandResult>,
}

impl From<Proposal> for Queued {
    fn from(Proposal { command, reply }: Proposal) -> Queued {
        Queued { command: command.into(), reply }
    }
}

impl Applier {
    /// Applies entries in log order, in one batch. Replies: one list per entry, one reply per command.
    pub fn apply(
        &mut self,
        entries: &[(AppliedPosition, CommandBatch)],
    ) -> Result<Vec<Vec<CommandResult>>, FatalError> {
        let entries: Vec<_> =
            entries.iter().cloned().map(|(position, batch)| (position, batch.into())).collect();
        self.apply_entries(&entries)
    }
}

impl LeaderStamp {
    /// Stamps and encodes the batch.
    pub fn seal(&self, batch: &mut CommandBatch) -> EncodedBatch {
        let mut stamped = std::mem::take(batch).into();
        let encoded = self.encode(&mut stamped);
        *batch = stamped.into();
        encoded
    }
}

impl Look {
    /// The entries from index `first` on. A gap in the log is an error. A command that only cluster version 3 has lacks `op`.
    pub fn batches(&self, first: u64) -> impl Iterator<Item = io::Result<(AppliedPosition, CommandBatch)>> {
        self.entries_from(first).map(|entry| entry.map(|(position, batch)| (position, batch.into())))
    }
}
