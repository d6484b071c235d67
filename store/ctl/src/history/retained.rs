//! Reads the versions of a key since the last compaction, which any etcd keeps. A watch from there tells them all, in order.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::mvccpb::Event;
use bytes::Bytes;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::Change;
use crate::connect::{self, Connection};
use crate::failure::Failure;
use crate::flags::Flags;
use crate::watch;

/// An etcd looks every 100 ms for watchers that are behind.
const QUIET: Duration = Duration::from_millis(500);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// All that is retained, oldest first.
pub async fn changes(flags: &Flags, connection: &Connection, key: Bytes) -> Result<Vec<Change>, Failure> {
    let mut kv = connect::kv(flags, connection.clone());
    let now =
        connect::ask(flags, kv.range(pb::RangeRequest { key: key.clone(), ..Default::default() })).await?;
    let goal = Goal {
        revision: now.header.as_ref().map_or(0, |header| header.revision),
        newest: now.kvs.first().map(|kv| kv.mod_revision),
    };
    // A range reads the version at the compact revision, and a watch delivers the later ones.
    let mut start = 1;
    loop {
        match follow(flags, connection, key.clone(), start, goal).await? {
            Followed::Compacted(revision) => {
                start = revision + 1;
            }
            Followed::All(later) if start == 1 => return Ok(later),
            Followed::All(later) => {
                let request =
                    pb::RangeRequest { key: key.clone(), revision: start - 1, ..Default::default() };
                let base = connect::ask(flags, kv.range(request)).await?;
                let base = base.kvs.into_iter().map(Change::put);
                return Ok(base.chain(later).collect());
            }
        }
    }
}

/// Where a history ends.
#[derive(Debug, Clone, Copy)]
struct Goal {
    revision: i64,
    /// The key's own last change; `None` if there is no such key now.
    newest: Option<i64>,
}

impl Goal {
    /// Whether no change that belongs to the history can follow this one.
    fn is_reached(self, last: Option<&Change>) -> bool {
        last.is_some_and(|last| last.kv.mod_revision >= self.newest.unwrap_or(self.revision))
    }

    /// Whether a history that ends like this is whole, as far as the key's own state can tell.
    fn agrees(self, last: Option<&Change>) -> bool {
        match (self.newest, last) {
            (Some(newest), Some(last)) => last.kv.mod_revision >= newest,
            (Some(_), None) => false,
            (None, last) => last.is_none_or(|last| last.deleted),
        }
    }
}

enum Followed {
    All(Vec<Change>),
    Compacted(i64),
}

/// A watch from `start` until the server says that nothing is left before the goal.
async fn follow(
    flags: &Flags,
    connection: &Connection,
    key: Bytes,
    start: i64,
    goal: Goal,
) -> Result<Followed, Failure> {
    let mut changes = Vec::new();
    if start > goal.newest.unwrap_or(goal.revision) {
        return Ok(Followed::All(changes));
    }
    let create = pb::WatchCreateRequest { key, start_revision: start, ..pb::WatchCreateRequest::default() };
    let (requests, stream) = mpsc::channel(2);
    // The channel is empty and its reader is at hand.
    let _ = requests.send(watch::wrap(RequestUnion::CreateRequest(create))).await;
    let mut client = connect::watch(flags, connection.clone());
    let mut answers = connect::ask(flags, client.watch(ReceiverStream::new(stream))).await?;
    loop {
        let next = asking_for_progress(&requests, answers.message());
        let answer = match tokio::time::timeout(flags.command_timeout, next).await {
            Ok(answer) => answer?.ok_or_else(|| Failure::error("the server ended the watch"))?,
            Err(_) => return Err(Failure::deadline()),
        };
        if answer.compact_revision != 0 {
            return Ok(Followed::Compacted(answer.compact_revision));
        }
        if answer.canceled {
            return Err(Failure::error(answer.cancel_reason));
        }
        let progress = answer.events.is_empty() && !answer.created;
        let revision = answer.header.as_ref().map_or(0, |header| header.revision);
        changes.extend(answer.events.into_iter().filter_map(change));
        if goal.is_reached(changes.last()) {
            return Ok(Followed::All(up_to(changes, goal)));
        }
        if progress && revision >= goal.revision && goal.agrees(changes.last()) {
            return settle(answers, changes, goal).await.map(Followed::All);
        }
    }
}

/// Repeats the request until `answer` comes, because a server ignores it while the watcher catches up.
async fn asking_for_progress<T>(
    requests: &mpsc::Sender<pb::WatchRequest>,
    answer: impl Future<Output = T>,
) -> T {
    let mut answer = std::pin::pin!(answer);
    loop {
        // With one on its way already, another is not needed.
        let _ = requests.try_send(watch::wrap(RequestUnion::ProgressRequest(pb::WatchProgressRequest {})));
        if let Ok(answer) = tokio::time::timeout(PROGRESS_INTERVAL, &mut answer).await {
            return answer;
        }
    }
}

/// Collects late events. An etcd before 3.4.25 and 3.5.8 sends a progress notification ahead of them (#15220).
async fn settle(
    mut answers: tonic::Streaming<pb::WatchResponse>,
    mut changes: Vec<Change>,
    goal: Goal,
) -> Result<Vec<Change>, Failure> {
    while !goal.is_reached(changes.last())
        && let Ok(answer) = tokio::time::timeout(QUIET, answers.message()).await
    {
        let Some(answer) = answer? else { break };
        changes.extend(answer.events.into_iter().filter_map(change));
    }
    Ok(up_to(changes, goal))
}

fn up_to(mut changes: Vec<Change>, goal: Goal) -> Vec<Change> {
    changes.retain(|change| change.kv.mod_revision <= goal.revision);
    changes
}

fn change(event: Event) -> Option<Change> {
    Some(Change { deleted: event.r#type != 0, ..Change::put(event.kv?) })
}

#[cfg(test)]
mod tests {
    use balsa_wire::etcd::mvccpb::KeyValue;

    use super::*;

    fn change(revision: i64, deleted: bool) -> Change {
        Change { deleted, ..Change::put(KeyValue { mod_revision: revision, ..KeyValue::default() }) }
    }

    #[tokio::test(start_paused = true)]
    async fn an_ignored_request_for_progress_is_repeated() {
        let (requests, mut server) = mpsc::channel(2);
        let third = async {
            for _ in 0..3 {
                server.recv().await;
            }
        };
        tokio::time::timeout(QUIET, asking_for_progress(&requests, third)).await.unwrap();
    }

    #[test]
    fn a_history_is_whole_when_it_ends_as_the_key_is() {
        let there = Goal { revision: 9, newest: Some(5) };
        assert!(there.agrees(Some(&change(5, false))) && !there.agrees(Some(&change(4, false))));
        assert!(!there.agrees(None));
        let gone = Goal { revision: 9, newest: None };
        assert!(gone.agrees(None) && gone.agrees(Some(&change(4, true))));
        assert!(!gone.agrees(Some(&change(4, false))));
        assert!(gone.is_reached(Some(&change(10, false))), "the key was created meanwhile");
        assert!(!gone.is_reached(Some(&change(4, true))));
    }
}
