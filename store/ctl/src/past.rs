//! Reads the store's archive, for the commands that look behind a compaction.

use std::str::FromStr;

use balsa_base::flags::past_time::{self, TimeError};
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::{
    Change, ChangesRequest, ChangesResponse, Origin, Position, RangeAtRequest, RangeAtResponse, StatusRequest,
};
use bytes::Bytes;
use jiff::{Timestamp, Zoned};
use tonic::{Code, Response, Status};

use super::connect::Connection;
use super::failure::Failure;
use super::flags::Flags;

#[derive(Debug, Clone, Copy)]
pub enum Moment {
    Revision(i64),
    Time(Timestamp),
}

impl FromStr for Moment {
    type Err = TimeError;

    fn from_str(text: &str) -> Result<Self, TimeError> {
        text.trim()
            .parse()
            .map(Moment::Revision)
            .or_else(|_| past_time::parse(text, &Zoned::now()).map(Moment::Time))
    }
}

pub struct Past<'a> {
    flags: &'a Flags,
    pub client: ArchiveClient<Connection>,
    /// The server has no archive, or this user may not read it.
    is_closed: bool,
}

impl<'a> Past<'a> {
    pub fn new(flags: &'a Flags, connection: Connection) -> Self {
        Self {
            flags,
            client: ArchiveClient::new(connection).max_decoding_message_size(usize::MAX),
            is_closed: false,
        }
    }

    /// The revision of a time is right only for the keys that the archive keeps.
    pub async fn revision(&mut self, moment: Moment) -> Result<i64, Failure> {
        match moment {
            Moment::Revision(..=0) => {
                Err(Failure::bad_args("a revision is at least 1; write `now` for the present"))
            }
            Moment::Revision(revision) => Ok(revision),
            Moment::Time(time) if time > Timestamp::now() => {
                Err(Failure::bad_args(format!("{time} is in the future")))
            }
            Moment::Time(time) => {
                let request = StatusRequest { at_unix_ms: Some(time.as_millisecond()) };
                Ok(ask(self.flags, self.client.status(request)).await?.revision)
            }
        }
    }

    pub async fn range(
        &mut self,
        key: Bytes,
        range_end: Bytes,
        revision: i64,
    ) -> Result<RangeAtResponse, Failure> {
        ask(self.flags, self.client.range_at(RangeAtRequest { key, range_end, revision, limit: 0 })).await
    }

    /// Returns `None` if the archive cannot tell about the key.
    pub async fn changes(&mut self, request: ChangesRequest) -> Result<Option<ChangesResponse>, Failure> {
        if self.is_closed {
            return Ok(None);
        }
        let answer = tokio::time::timeout(self.flags.command_timeout, self.client.changes(request)).await;
        let status = match answer.map_err(|_| Failure::deadline())? {
            Ok(page) => return Ok(Some(page.into_inner())),
            Err(status) => status,
        };
        match status.code() {
            Code::OutOfRange => {}
            Code::Unimplemented | Code::FailedPrecondition => self.is_closed = true,
            Code::PermissionDenied => {
                eprintln!("the archive was not read, because that needs the role root");
                self.is_closed = true;
            }
            _ => return Err(status.into()),
        }
        Ok(None)
    }

    /// The key's last change up to and including a revision, if the archive has it.
    pub async fn last_change(&mut self, key: Bytes, revision: i64) -> Result<Option<Change>, Failure> {
        let from = Some(Position { revision, sub: u32::MAX });
        let page = self.changes(ChangesRequest { key, from, limit: 1, ..ChangesRequest::default() }).await?;
        Ok(page.and_then(|mut page| page.changes.pop()))
    }
}

/// Makes a call of the archive, and explains its refusals.
pub async fn ask<T>(
    flags: &Flags,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Failure> {
    let answer = tokio::time::timeout(flags.command_timeout, call).await.map_err(|_| Failure::deadline())?;
    answer.map(Response::into_inner).map_err(|status| match status.code() {
        Code::Unimplemented => {
            Failure::error("the server lacks this call of the archive: it is an etcd, or an older Balsa")
        }
        Code::PermissionDenied => Failure::error("the archive needs the role root"),
        Code::OutOfRange => Failure::error(format!(
            "{}; `balsactl archive status` shows which prefixes are kept, and since when",
            status.message()
        )),
        Code::FailedPrecondition => Failure::error(status.message()),
        _ => status.into(),
    })
}

pub fn is_compacted(failure: &Failure) -> bool {
    failure.text == balsa_store::Error::Compacted.to_string()
}

/// As RFC 3339 writes it, in UTC.
pub fn time_text(unix_ms: i64) -> String {
    Timestamp::from_millisecond(unix_ms).map_or_else(|_| unix_ms.to_string(), |time| format!("{time:.3}"))
}

/// The user, and in parentheses the program. `None` for a client that had no identity.
pub fn writer(change: &Change) -> Option<String> {
    let Origin { user, impersonator, client, actor, .. } = change.origin.as_ref()?;
    let user = if impersonator.is_empty() { user.clone() } else { format!("{impersonator} as {user}") };
    let program = if actor.is_empty() { client } else { actor };
    let text =
        if user.is_empty() || program.is_empty() { user + program } else { format!("{user} ({program})") };
    (!text.is_empty()).then(|| one_line(text.as_bytes()))
}

/// The end of a line that describes a change.
pub fn by(writer: Option<&String>) -> String {
    writer.map(|writer| format!("  by {writer}")).unwrap_or_default()
}

pub fn one_line(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).escape_debug().to_string()
}

#[cfg(test)]
mod tests {
    #[test]
    fn times_are_written_in_utc() {
        assert_eq!(super::time_text(1_700_000_000_123), "2023-11-14T22:13:20.123Z");
    }
}
