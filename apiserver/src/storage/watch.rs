//! A watch stream of one member, which ends when that member falls silent: its owner resumes it at another one.

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::watch_client::WatchClient;
use tonic::{Status, Streaming};

use super::at_rest::AtRest;
use super::members::Line;
use super::{Store, wants_leader};

pub struct Watch {
    line: Line,
    responses: Streaming<pb::WatchResponse>,
    at_rest: AtRest,
    /// Its values are being decrypted: a caller that stops waiting must not lose it.
    received: Option<pb::WatchResponse>,
}

impl Store {
    /// Opens a watch stream; the caller drives it by `requests`.
    pub async fn watch(
        &self,
        requests: impl tokio_stream::Stream<Item = pb::WatchRequest> + Send + 'static,
    ) -> Result<Watch, Status> {
        let line = self.members.pick();
        let mut client = WatchClient::new(line.channel.clone()).max_decoding_message_size(usize::MAX);
        // Without a leader the stream is cut instead of going silent.
        let opened = tokio::select! {
            opened = client.watch(wants_leader(requests)) => opened,
            () = line.lost() => Err(silent()),
            () = line.retired() => Err(replaced()),
        };
        Ok(Watch { responses: opened?.into_inner(), line, at_rest: self.at_rest.clone(), received: None })
    }
}

impl Watch {
    /// None: the member has ended the stream.
    pub async fn message(&mut self) -> Result<Option<pb::WatchResponse>, Status> {
        if self.received.is_none() {
            self.received = tokio::select! {
                message = self.responses.message() => message?,
                () = self.line.lost() => return Err(silent()),
                () = self.line.retired() => return Err(replaced()),
            };
        }
        let Some(response) = &mut self.received else { return Ok(None) };
        if !self.at_rest.is_plain() {
            for event in &mut response.events {
                let Some(kv) = &mut event.kv else { continue };
                let opened = self.at_rest.open_one(kv).await;
                opened.map_err(|error| Status::unavailable(error.to_string()))?;
            }
        }
        Ok(self.received.take())
    }
}

fn silent() -> Status {
    Status::unavailable("the etcd member does not answer any more")
}

/// The code tells the owner of the watch that nothing has failed.
fn replaced() -> Status {
    Status::aborted("the list of etcd members or a certificate has changed")
}
