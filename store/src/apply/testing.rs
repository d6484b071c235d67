//! Lets unit tests apply commands without a raft log.

use balsa_wire::store::command::Op;
use balsa_wire::store::{Command, CommandBatch};

use super::{AppliedPosition, Applier, Reply};
use crate::error::Error;

impl Applier {
    /// Applies the commands as the next entry of the log.
    pub(crate) fn apply_next(&mut self, commands: Vec<Command>) -> Vec<Result<Reply, Error>> {
        let log_index = self.applied_index() + 1;
        let position = AppliedPosition { log_index, log_id: "id".into(), membership: None };
        self.apply(&[(position, CommandBatch { commands, ..Default::default() })]).expect("applies").remove(0)
    }

    pub(crate) fn apply_alone(&mut self, op: Op) -> Result<Reply, Error> {
        self.apply_next(vec![Command { op: Some(op), ..Command::default() }]).remove(0)
    }
}
