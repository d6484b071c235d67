//! Applies the commands that etcd does not have.

use super::command::Core;
use super::members;
use crate::archive::recorder::Recorder;
use crate::auth::{Caller, Permit};
use crate::error::Error;
use crate::protocol::Command;
use crate::protocol::command::Action;
use crate::scrub::Scrubber;

pub fn apply(
    core: &mut Core,
    recorder: &mut Recorder,
    scrubber: &mut Scrubber,
    command: &Command,
    action: &Action,
) -> Result<(), Error> {
    let writer = &mut core.writer;
    Permit { state: writer.auth(), caller: &Caller::of(&command.base) }.root()?;
    match action {
        Action::Configure(request) => recorder.configure(writer, request, command.base.unix_ms)?,
        Action::Trim(horizon) => recorder.trim(writer, *horizon),
        Action::Erase(erase) => recorder.erase(writer, erase),
        Action::Elected(election) => recorder.elected(writer, *election),
        Action::ArchiveRoom(room) => recorder.rooms.set(writer, *room),
        Action::Scrub(scrub) => scrubber.request(writer, *scrub, command.base.unix_ms),
        Action::ReplaceMember(member) => members::replace(core, member.old_id, member.new_id)?,
    }
    Ok(())
}
