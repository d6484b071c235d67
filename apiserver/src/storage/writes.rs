//! Sends transactions to one member. Those that arrive while calls are under way share the next call, if the member is Balsa's.
//!
//! A call costs both sides more than a small transaction does. Each member has its own queue, so a silent one holds up only the
//! writes that were meant for it. A transaction is sent again only if the member did not know the batch call.

use std::collections::VecDeque;
use std::sync::Arc;

use balsa_wire::MAX_BATCHED_TXNS;
use balsa_wire::etcd::etcdserverpb::{TxnRequest, TxnResponse};
use balsa_wire::store::batch_client::BatchClient;
use balsa_wire::store::{BatchedTxn, TxnResult, TxnsRequest};
use futures::future::join_all;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::oneshot;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{kv, traced, with_origin};
use crate::{limits, serving};

type Outcome = Result<Response<TxnResponse>, Status>;
/// Dropping it unanswered tells the writer that nothing was done, and that it must call by itself.
type Answer = oneshot::Sender<Outcome>;

pub(super) struct Writes {
    channel: Channel,
    queue: Mutex<Queue>,
}

/// Holds at most about one batch.
#[derive(Default)]
struct Queue {
    waiting: VecDeque<(BatchedTxn, Answer)>,
    /// Calls under way. Each takes on the queue when it ends.
    calls: usize,
    lacks_batches: bool,
}

/// Counts as one call. Dropping it sends the writes that wait.
struct Turn(Arc<Writes>);

impl Writes {
    pub fn new(channel: Channel) -> Arc<Self> {
        Arc::new(Self { channel, queue: Mutex::default() })
    }

    pub async fn txn(self: Arc<Self>, request: &TxnRequest) -> Outcome {
        // A call belongs to one trace.
        let may_share = !serving::is_traced() && request.encoded_len() <= limits::BATCHED_TXN_BYTES;
        let _turn = match may_share.then(|| self.turn_or_place(request)) {
            Some(Ok(turn)) => Some(turn),
            Some(Err(place)) => match place.await {
                Ok(outcome) => return outcome,
                Err(_) => None,
            },
            None => None,
        };
        Box::pin(kv(self.channel.clone()).txn(with_origin(traced(request.clone())))).await
    }

    fn turn_or_place(self: &Arc<Self>, request: &TxnRequest) -> Result<Turn, oneshot::Receiver<Outcome>> {
        let mut queue = self.queue.lock();
        if queue.lacks_batches || queue.calls < limits::WRITE_CALLS {
            queue.calls += 1;
            return Ok(Turn(self.clone()));
        }
        let (answer, place) = oneshot::channel();
        queue.waiting.push_back((
            BatchedTxn { request: Some(request.clone()), origin: Some(serving::encoded_origin().into()) },
            answer,
        ));
        // A full batch gains nothing by waiting. A slow member would otherwise get fewer writes than flow control has let in.
        if queue.waiting.len() >= MAX_BATCHED_TXNS {
            queue.calls += 1;
            drop(queue);
            drop(Turn(self.clone()));
        }
        Err(place)
    }

    /// None ends a call's turn.
    fn next_batch(&self) -> Option<(Vec<BatchedTxn>, Vec<Answer>)> {
        let mut queue = self.queue.lock();
        let wanted =
            std::iter::from_fn(|| queue.waiting.pop_front()).filter(|(_, answer)| !answer.is_closed());
        let batch: (Vec<_>, Vec<_>) = wanted.take(MAX_BATCHED_TXNS).unzip();
        if batch.0.is_empty() {
            queue.calls -= 1;
            return None;
        }
        Some(batch)
    }

    async fn send(&self, txns: Vec<BatchedTxn>, mut answers: Vec<Answer>) {
        let mut client = BatchClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX);
        let response = tokio::select! {
            biased;
            response = client.txns(TxnsRequest { txns }) => response,
            // The writers have timeouts.
            _ = join_all(answers.iter_mut().map(Answer::closed)) => return,
        };
        let mut results = match response {
            // With access control on, an older member refuses an unknown call to all but root.
            Err(status) if matches!(status.code(), Code::Unimplemented | Code::PermissionDenied) => {
                let mut queue = self.queue.lock();
                queue.lacks_batches = true;
                return queue.waiting.clear();
            }
            response => response.map(|response| response.into_inner().results.into_iter()),
        };
        for answer in answers {
            // The request may have ended meanwhile.
            drop(answer.send(
                results.as_mut().map_err(|status| status.clone()).and_then(|results| outcome(results.next())),
            ));
        }
    }
}

fn outcome(result: Option<TxnResult>) -> Outcome {
    let TxnResult { response, code, message } =
        result.ok_or_else(|| Status::internal("the store left a transaction unanswered"))?;
    response.map(Response::new).ok_or_else(|| Status::new(code.into(), message))
}

impl Drop for Turn {
    fn drop(&mut self) {
        let (mut batch, writes) = (self.0.next_batch(), self.0.clone());
        // There is no runtime while the server's tasks are dropped.
        if batch.is_some()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(async move {
                while let Some((txns, answers)) = batch {
                    writes.send(txns, answers).await;
                    batch = writes.next_batch();
                }
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::fake::FakeEtcd;
    use crate::storage::{Claims, StoreError};

    #[tokio::test]
    async fn a_full_batch_does_not_wait_for_other_calls() {
        let writes = Writes::new(Channel::from_static("http://127.0.0.1:0").connect_lazy());
        let count = limits::WRITE_CALLS + 2 * MAX_BATCHED_TXNS + 1;
        let _open = Vec::from_iter((0..count).map(|_| writes.turn_or_place(&TxnRequest::default())));
        let queue = writes.queue.lock();
        assert_eq!((queue.calls, queue.waiting.len()), (limits::WRITE_CALLS + 2, 1));
    }

    #[tokio::test]
    async fn waiting_writes_share_a_call_and_each_is_made_once_on_either_store() {
        let (sizes, claims) = (Arc::<Mutex<Vec<usize>>>::default(), Claims::default());
        let keys = Vec::from_iter((0..20).map(|number| format!("/registry/k/{number}")));
        for batches in [None, Some(sizes.clone())] {
            let store = (FakeEtcd::counting_batches(batches).await)();
            let create = async |key: &String| store.create(key, key.clone().into(), false, &claims).await;
            create(&keys[9]).await.unwrap();
            for (key, outcome) in keys.iter().zip(join_all(keys.iter().map(create)).await) {
                match outcome {
                    Ok(revision) => assert_eq!(store.get(key).await.unwrap().unwrap().revision, revision),
                    Err(error) => {
                        assert!(matches!(error, StoreError::Exists) && *key == keys[9], "{key}: {error}")
                    }
                }
            }
        }
        assert_eq!(*sizes.lock(), [keys.len() - limits::WRITE_CALLS]);
    }
}
