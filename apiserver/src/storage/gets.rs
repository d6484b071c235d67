//! Linearizable reads of single keys, gathered: keys that arrive while calls are under way share the next call.
//!
//! A call costs both sides far more than a key does. Several keys travel as one read-only Txn, which etcd answers like a range.
//! A key never joins a call that has begun, so its answer is at least as new as the moment at which it was asked for.

use std::collections::VecDeque;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::{request_op::Request, response_op::Response};
use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;
use tokio::sync::oneshot;

use super::{Store, StoreError, kv};
use crate::{limits, serving};

/// No value, or one.
type Found = Result<Vec<KeyValue>, StoreError>;

/// Flow control bounds the length of the queue: each entry is a request that holds a seat.
#[derive(Default)]
pub(super) struct Gets {
    waiting: VecDeque<Get>,
    /// Tasks that empty the queue; at least one runs while it holds anything.
    callers: usize,
}

struct Get {
    key: Bytes,
    answer: oneshot::Sender<Found>,
}

impl Store {
    pub(super) async fn gathered_get(&self, key: &str) -> Found {
        let key = Bytes::copy_from_slice(key.as_bytes());
        // A call belongs to one trace.
        if serving::is_traced() {
            return self.lone_get(key).await;
        }
        let (answer, answered) = oneshot::channel();
        self.queue_get(Get { key, answer });
        match tokio::time::timeout(limits::ETCD_CALL_TIMEOUT, answered).await {
            Ok(Ok(found)) => found,
            Ok(Err(_)) | Err(_) => Err(StoreError::Timeout),
        }
    }

    fn queue_get(&self, get: Get) {
        let mut gets = self.gets.lock();
        gets.waiting.push_back(get);
        if gets.callers < limits::GET_CALLS {
            gets.callers += 1;
            let store = self.clone();
            balsa_base::task::spawn(async move {
                while let Some(batch) = store.next_gets() {
                    store.answer_gets(batch).await;
                }
            });
        }
    }

    /// None ends the calling task.
    fn next_gets(&self) -> Option<Vec<Get>> {
        let mut gets = self.gets.lock();
        let wanted = std::iter::from_fn(|| gets.waiting.pop_front()).filter(|get| !get.answer.is_closed());
        let batch: Vec<Get> = wanted.take(limits::GET_KEYS).collect();
        if batch.is_empty() {
            gets.callers -= 1;
            return None;
        }
        Some(batch)
    }

    async fn answer_gets(&self, batch: Vec<Get>) {
        let shared = if batch.len() > 1 { self.shared_get(&batch).await } else { None };
        let answers = match shared {
            Some(answers) => answers,
            None => futures::future::join_all(batch.iter().map(|get| self.lone_get(get.key.clone()))).await,
        };
        for (get, found) in batch.into_iter().zip(answers) {
            // The request may have ended meanwhile.
            let _ = get.answer.send(found);
        }
    }

    /// None if etcd refuses the keys together (a low `--max-txn-ops`, a key that is too long or damaged); each is then read alone.
    async fn shared_get(&self, batch: &[Get]) -> Option<Vec<Found>> {
        let call = |channel| {
            let read =
                |get: &Get| pb::RequestOp { request: Some(Request::RequestRange(one(get.key.clone()))) };
            let request = pb::TxnRequest { success: batch.iter().map(read).collect(), ..Default::default() };
            async move { kv(channel).txn(request).await }
        };
        let found = |answer: pb::ResponseOp| match answer.response {
            Some(Response::ResponseRange(range)) => Some(Ok(range.kvs)),
            _ => None,
        };
        match self.members.repeatable(call).await {
            Ok(answer) if answer.responses.len() == batch.len() => {
                answer.responses.into_iter().map(found).collect()
            }
            Err(error @ (StoreError::Timeout | StoreError::Unavailable(_))) => {
                Some(vec![Err(error); batch.len()])
            }
            Ok(_) | Err(_) => None,
        }
    }

    async fn lone_get(&self, key: Bytes) -> Found {
        Ok(self.range_call(one(key)).await?.kvs)
    }
}

fn one(key: Bytes) -> pb::RangeRequest {
    pb::RangeRequest { key, limit: 1, ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::Claims;
    use crate::storage::fake::FakeEtcd;

    #[tokio::test]
    async fn each_of_many_readers_gets_its_own_key() {
        let store = (FakeEtcd::start().await)();
        let keys: Vec<String> =
            (0..3 * limits::GET_KEYS + 1).map(|number| format!("/registry/k/{number}")).collect();
        for key in keys.iter().step_by(2) {
            store.create(key, key.clone().into(), false, &Claims::default()).await.expect("a new key");
        }
        let mut abandoned = Box::pin(store.get(&keys[0]));
        assert!(futures::poll!(&mut abandoned).is_pending());
        drop(abandoned);
        let answers = futures::future::join_all(keys.iter().map(|key| store.get(key))).await;
        for (at, answer) in answers.into_iter().enumerate() {
            let expected = (at % 2 == 0).then(|| Bytes::from(keys[at].clone()));
            assert_eq!(answer.expect("an answer").map(|stored| stored.bytes), expected);
        }
    }
}
