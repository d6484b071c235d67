//! Carries the commands of cluster version 2 through the raft log.
//!
//! `Command` and `Op` are released Rust types, which cannot gain fields or variants. So a new command is the value of a put of
//! the empty key, which [`crate::apply::check`] refuses from clients.

use balsa_wire::archive::envelope::{Attributed, Content};
use balsa_wire::archive::{Envelope, Origin};
use balsa_wire::etcd::etcdserverpb::PutRequest;
use balsa_wire::store::Command;
use balsa_wire::store::command::Op;
use prost::Message;

pub fn seal(content: Content) -> Op {
    Op::Put(PutRequest {
        value: Envelope { content: Some(content) }.encode_to_vec().into(),
        ..Default::default()
    })
}

pub fn attributed(op: Op, origin: Origin) -> Op {
    let command = Command { op: Some(op), ..Command::default() }.encode_to_vec().into();
    seal(Content::Attributed(Attributed { origin: Some(origin), command }))
}

/// Returns `None` for an ordinary command. An envelope that does not parse is empty.
pub fn open(command: &Command) -> Option<Envelope> {
    let Some(Op::Put(put)) = &command.op else { return None };
    put.key.is_empty().then(|| Envelope::decode(put.value.clone()).unwrap_or_default())
}
