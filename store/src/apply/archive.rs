//! Opens the envelopes of cluster version 2, and applies the archive's own commands.

use std::borrow::Cow;

use balsa_wire::archive::Origin;
use balsa_wire::archive::envelope::Content;
use balsa_wire::store::Command;
use balsa_wire::store::command::Op;
use prost::Message;

use super::command::{Core, Reply};
use crate::archive::envelope;
use crate::archive::recorder::Recorder;
use crate::auth::{Caller, Permit};
use crate::cluster::level::ARCHIVE;
use crate::error::Error;

pub enum Opened<'a> {
    /// An ordinary command, which is still to be applied.
    Command(Cow<'a, Command>, Origin),
    Applied(Result<Reply, Error>),
}

pub fn open<'a>(core: &mut Core, recorder: &mut Recorder, command: &'a Command) -> Opened<'a> {
    let Some(envelope) = envelope::open(command).filter(|_| core.batch_level >= ARCHIVE) else {
        return Opened::Command(Cow::Borrowed(command), implied_origin(command));
    };
    let writer = &mut core.writer;
    let permitted = Permit { state: writer.auth(), caller: &Caller::of(command) }.root();
    let result = match envelope.content {
        Some(Content::Attributed(inner)) => {
            let op = Command::decode(inner.command).unwrap_or_default().op;
            let command = Command { op, user: command.user.clone(), ..*command };
            return Opened::Command(Cow::Owned(command), inner.origin.unwrap_or_default());
        }
        Some(Content::Configure(request)) => {
            permitted.and_then(|()| recorder.configure(writer, &request, command.unix_ms))
        }
        Some(Content::Trim(horizon)) => permitted.map(|()| recorder.trim(writer, horizon)),
        Some(Content::Erase(erase)) => permitted.map(|()| recorder.erase(writer, &erase)),
        Some(Content::Elected(election)) => permitted.map(|()| recorder.elected(writer, election)),
        None => Err(Error::NotCapable),
    };
    Opened::Applied(result.map(|()| Reply::Done))
}

fn implied_origin(command: &Command) -> Origin {
    let is_expiry = command.by_server && matches!(command.op, Some(Op::LeaseRevoke(_)));
    let actor = if is_expiry { "lease-expiry" } else { "" };
    Origin { user: command.user.clone(), actor: actor.to_owned(), ..Origin::default() }
}
