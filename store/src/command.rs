//! Builds the commands of the raft log, and converts them from and to the form of earlier cluster versions.
//!
//! Cluster version 2 has no field for an origin or an action. It carries both in an *envelope*: the value of a put of the empty
//! key, which no client can send.

use balsa_wire::archive::Envelope;
use balsa_wire::archive::envelope::{Attributed, Content};
use balsa_wire::etcd::etcdserverpb::PutRequest;
use balsa_wire::store::command::Op;
use balsa_wire::store::{Command as Older, CommandBatch};
use bytes::Bytes;
use prost::{DecodeError, Message};

use crate::auth::Caller;
use crate::cluster::level::COMMAND_MESSAGE;
use crate::protocol::command::Action;
use crate::protocol::{Batch, Command};

impl Command {
    pub(crate) fn of_op(caller: Caller, op: Op) -> Command {
        Command { base: caller.command(0, op), origin: None, action: None }
    }

    pub(crate) fn of_action(caller: Caller, action: Action) -> Command {
        Command { base: caller.command_without_op(), origin: None, action: Some(action) }
    }

    /// Returns the lowest level whose form can carry this command.
    fn needed_level(&self) -> u32 {
        match self.action {
            None | Some(Action::Configure(_) | Action::Trim(_) | Action::Erase(_) | Action::Elected(_)) => 0,
            Some(Action::ArchiveRoom(_) | Action::Scrub(_) | Action::ReplaceMember(_)) => COMMAND_MESSAGE,
        }
    }
}

/// An envelope that does not parse gives a command without an operation, which apply refuses.
impl From<Older> for Command {
    fn from(base: Older) -> Command {
        let mut command = Command { base, origin: None, action: None };
        let is_envelope = |op: &mut Op| matches!(op, Op::Put(put) if put.key.is_empty());
        let Some(Op::Put(put)) = command.base.op.take_if(is_envelope) else { return command };
        match Envelope::decode(put.value).unwrap_or_default().content {
            Some(Content::Attributed(inner)) => {
                command.base.op = Older::decode(inner.command).unwrap_or_default().op;
                command.origin = Some(inner.origin.unwrap_or_default());
            }
            Some(Content::Configure(request)) => command.action = Some(Action::Configure(request)),
            Some(Content::Trim(horizon)) => command.action = Some(Action::Trim(horizon)),
            Some(Content::Erase(erase)) => command.action = Some(Action::Erase(erase)),
            Some(Content::Elected(election)) => command.action = Some(Action::Elected(election)),
            None => {}
        }
        command
    }
}

/// An action that has no older form gives a command without an operation.
impl From<Command> for Older {
    fn from(Command { mut base, origin, action }: Command) -> Older {
        let content = match action {
            Some(Action::Configure(request)) => Content::Configure(request),
            Some(Action::Trim(horizon)) => Content::Trim(horizon),
            Some(Action::Erase(erase)) => Content::Erase(erase),
            Some(Action::Elected(election)) => Content::Elected(election),
            None if origin.is_some() => {
                let command = Older { op: base.op.take(), ..Older::default() }.encode_to_vec().into();
                Content::Attributed(Attributed { origin, command })
            }
            None | Some(Action::ArchiveRoom(_) | Action::Scrub(_) | Action::ReplaceMember(_)) => return base,
        };
        let value = Envelope { content: Some(content) }.encode_to_vec().into();
        Older { op: Some(Op::Put(PutRequest { value, ..PutRequest::default() })), ..base }
    }
}

/// In memory, all commands of a batch are in `commands`.
impl Batch {
    pub(crate) fn of(commands: Vec<Command>) -> Batch {
        Batch { commands, ..Batch::default() }
    }

    /// Decodes an entry of any cluster version.
    pub(crate) fn read(bytes: Bytes) -> Result<Batch, DecodeError> {
        let mut batch = Batch::decode(bytes)?;
        batch.commands.extend(batch.older.drain(..).map(Command::from));
        Ok(batch)
    }

    /// Sets the level, and encodes the batch in that level's form.
    pub(crate) fn write(&mut self, usable_level: u32) -> Bytes {
        // An action's proposer saw its level in force, although a new leader may not have applied that yet.
        self.level = Some(self.commands.iter().map(Command::needed_level).fold(usable_level, u32::max));
        if self.level() >= COMMAND_MESSAGE {
            self.encode_to_vec().into()
        } else {
            CommandBatch::from(self.clone()).encode_to_vec().into()
        }
    }
}

impl From<CommandBatch> for Batch {
    fn from(CommandBatch { commands, level }: CommandBatch) -> Batch {
        Batch { level: Some(level), ..Batch::of(commands.into_iter().map(Command::from).collect()) }
    }
}

impl From<Batch> for CommandBatch {
    fn from(batch: Batch) -> CommandBatch {
        CommandBatch { level: batch.level(), commands: batch.commands.into_iter().map(Older::from).collect() }
    }
}

#[cfg(test)]
mod tests {
    use balsa_wire::archive::{Moment, Origin};

    use super::*;
    use crate::protocol::Scrub;

    #[test]
    fn only_a_batch_of_cluster_version_2_has_envelopes() {
        let put =
            Command::of_op(Caller::Nobody, Op::Put(PutRequest { key: "a".into(), ..Default::default() }));
        let attributed = Command { origin: Some(Origin { cause: 7, ..Origin::default() }), ..put.clone() };
        let trim = Command::of_action(Caller::Server, Action::Trim(Moment { revision: 5, unix_ms: 6 }));
        let mut batch = Batch::of(vec![put, attributed, trim]);
        for (level, envelopes) in [(2, 2), (3, 0)] {
            let bytes = batch.write(level);
            assert_eq!(Batch::read(bytes.clone()).unwrap(), batch);
            let older = CommandBatch::decode(bytes).unwrap();
            let is_envelope = |older: &&Older| matches!(&older.op, Some(Op::Put(put)) if put.key.is_empty());
            assert_eq!((older.level, older.commands.iter().filter(is_envelope).count()), (level, envelopes));
        }
    }

    #[test]
    fn a_leader_that_lags_keeps_a_new_action() {
        let scrub = Command::of_action(Caller::Server, Action::Scrub(Scrub::default()));
        let read = Batch::read(Batch::of(vec![scrub.clone()]).write(2)).unwrap();
        assert_eq!((read.level(), read.commands), (3, vec![scrub]));
    }
}
