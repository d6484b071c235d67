//! Replies to forwarded commands as protobuf, and back.

use balsa_wire::store::command_reply::Reply as Wire;
use balsa_wire::store::{CommandDone, CommandReply, MemberRecords, ProposeResponse};

use prost::Message;

use super::proposer::CommandResult;
use crate::apply::Reply;
use crate::error::Error;

/// Encodes the replies within `max_bytes`. If they do not fit, the largest become errors of unknown outcome, so that the other
/// commands of the batch still get their replies.
pub fn replies_to(replies: Vec<CommandResult>, applied_index: u64, max_bytes: usize) -> ProposeResponse {
    let mut response =
        ProposeResponse { replies: replies.into_iter().map(reply_to).collect(), applied_index };
    while response.encoded_len() > max_bytes
        && let Some(largest) = response.replies.iter_mut().max_by_key(|reply| reply.encoded_len())
        && !matches!(largest.reply, Some(Wire::Error(_)))
    {
        tracing::warn!(
            bytes = largest.encoded_len(),
            "a reply is too large for the member that asked for it"
        );
        *largest = reply_to(Err(Error::Timeout));
    }
    response
}

/// Returns `None` if the replies do not match the request, as from an incompatible version.
pub fn replies_from(response: ProposeResponse, count: usize) -> Option<Vec<CommandResult>> {
    let replies: Option<Vec<_>> = response.replies.into_iter().map(reply_from).collect();
    replies.filter(|replies| replies.len() == count)
}

fn reply_to(reply: CommandResult) -> CommandReply {
    let reply = match reply {
        Err(error) => Wire::Error(error.text().to_owned()),
        Ok(Reply::Put(reply)) => Wire::Put(reply),
        Ok(Reply::DeleteRange(reply)) => Wire::DeleteRange(reply),
        Ok(Reply::Txn(reply)) => Wire::Txn(reply),
        Ok(Reply::Compaction(reply)) => Wire::Compaction(reply),
        Ok(Reply::LeaseGrant(reply)) => Wire::LeaseGrant(reply),
        Ok(Reply::LeaseRevoke(reply)) => Wire::LeaseRevoke(reply),
        Ok(Reply::Members(members)) => Wire::Members(MemberRecords { members }),
        Ok(Reply::Alarm(reply)) => Wire::Alarm(reply),
        Ok(Reply::Auth(reply)) => Wire::Auth(reply),
        Ok(Reply::Done) => Wire::Done(CommandDone {}),
    };
    CommandReply { reply: Some(reply) }
}

fn reply_from(reply: CommandReply) -> Option<CommandResult> {
    Some(match reply.reply? {
        Wire::Error(text) => Err(Error::ALL.iter().copied().find(|error| error.text() == text)?),
        Wire::Put(reply) => Ok(Reply::Put(reply)),
        Wire::DeleteRange(reply) => Ok(Reply::DeleteRange(reply)),
        Wire::Txn(reply) => Ok(Reply::Txn(reply)),
        Wire::Compaction(reply) => Ok(Reply::Compaction(reply)),
        Wire::LeaseGrant(reply) => Ok(Reply::LeaseGrant(reply)),
        Wire::LeaseRevoke(reply) => Ok(Reply::LeaseRevoke(reply)),
        Wire::Members(MemberRecords { members }) => Ok(Reply::Members(members)),
        Wire::Alarm(reply) => Ok(Reply::Alarm(reply)),
        Wire::Auth(reply) => Ok(Reply::Auth(reply)),
        Wire::Done(CommandDone {}) => Ok(Reply::Done),
    })
}

#[cfg(test)]
mod tests {
    use balsa_wire::etcd::etcdserverpb::DeleteRangeResponse;
    use balsa_wire::etcd::mvccpb::KeyValue;

    use super::*;

    #[test]
    fn a_reply_that_is_too_large_does_not_take_the_others_with_it() {
        let reply = |bytes: usize| {
            let kv = KeyValue { value: vec![0; bytes].into(), ..Default::default() };
            Ok(Reply::DeleteRange(DeleteRangeResponse { prev_kvs: vec![kv], ..Default::default() }))
        };
        let replies = || vec![reply(100), reply(5_000), reply(600), reply(2_000)];
        let timeout = Err(Error::Timeout);
        for (max_bytes, want) in [
            (10_000, replies()),
            (3_000, vec![reply(100), timeout.clone(), reply(600), reply(2_000)]),
            (1_000, vec![reply(100), timeout.clone(), reply(600), timeout]),
        ] {
            let response = replies_to(replies(), 7, max_bytes);
            assert!(response.encoded_len() <= max_bytes);
            assert_eq!(replies_from(response, 4), Some(want), "{max_bytes}");
        }
    }
}
