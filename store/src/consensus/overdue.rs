//! Ends stalled streams to a member: unanswered appends, and snapshots that it has stopped reading.
//!
//! A member whose disk hangs still answers pings, so its connection stays open. Raft purges no entry that an append in flight
//! may need, so the leader's log would grow until its disk is full.
//! Promised: a stream ends after `patience` without any progress. A slow member that keeps answering or reading is not cut off:
//! a bound on the total time would resend a large state for ever on a slow network.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::Status;

/// The appends that were sent and not answered. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Unanswered(Arc<Mutex<Waiting>>);

#[derive(Debug, Default)]
struct Waiting {
    appends: u64,
    /// An answer has been due since then, and none has come.
    since: Option<Instant>,
}

impl Unanswered {
    pub fn sent(&self) {
        let mut waiting = self.0.lock();
        waiting.appends += 1;
        waiting.since.get_or_insert_with(Instant::now);
    }

    fn answered(&self) {
        let mut waiting = self.0.lock();
        waiting.appends = waiting.appends.saturating_sub(1);
        waiting.since = (waiting.appends > 0).then(Instant::now);
    }

    fn waited(&self) -> Duration {
        self.0.lock().since.map_or(Duration::ZERO, |since| since.elapsed())
    }
}

/// Passes `answers` on, and ends with an error when one is overdue.
pub fn end_overdue<T>(
    answers: impl Stream<Item = Result<T, Status>> + Unpin,
    unanswered: Unanswered,
    patience: Duration,
) -> impl Stream<Item = Result<T, Status>> {
    futures::stream::unfold(Some((answers, unanswered)), move |state| async move {
        let (mut answers, unanswered) = state?;
        loop {
            let left = patience.saturating_sub(unanswered.waited());
            if let Ok(answer) = tokio::time::timeout(left, answers.next()).await {
                unanswered.answered();
                return Some((answer?, Some((answers, unanswered))));
            }
            if unanswered.waited() >= patience {
                let overdue = Status::unavailable("the member does not answer appends: its disk may hang");
                return Some((Err(overdue), None));
            }
        }
    })
}

/// The time at which the receiver last took a part of the stream. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Movement(Arc<Mutex<Instant>>);

impl Default for Movement {
    fn default() -> Self {
        Movement(Arc::new(Mutex::new(Instant::now())))
    }
}

impl Movement {
    pub fn now(&self) {
        *self.0.lock() = Instant::now();
    }

    fn ended(&self) -> Duration {
        self.0.lock().elapsed()
    }
}

/// Awaits a call with a streamed request. Fails once the receiver has taken no part for `patience`.
pub async fn while_moving<T>(
    call: impl Future<Output = Result<T, Status>>,
    movement: &Movement,
    patience: Duration,
) -> Result<T, Status> {
    let mut call = pin!(call);
    loop {
        let left = patience.saturating_sub(movement.ended());
        if let Ok(answer) = tokio::time::timeout(left, &mut call).await {
            return answer;
        }
        if movement.ended() >= patience {
            return Err(Status::unavailable("the member takes nothing more of what it is sent"));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;
    use tokio_stream::wrappers::ReceiverStream;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn only_an_answer_that_is_due_is_missed() {
        let (answer, answers) = mpsc::channel(8);
        let unanswered = Unanswered::default();
        let mut answers = Box::pin(end_overdue(ReceiverStream::new(answers), unanswered.clone(), PATIENCE));

        let idle = tokio::time::timeout(10 * PATIENCE, answers.next()).await;
        assert!(idle.is_err(), "nothing was sent: nothing is due");

        // The answers come slowly but steadily.
        (0..3).for_each(|_| unanswered.sent());
        for number in 0..2 {
            let later = answer.clone();
            tokio::spawn(async move {
                tokio::time::sleep(PATIENCE * 9 / 10).await;
                later.send(Ok(number)).await.expect("is waited for");
            });
            assert_eq!(answers.next().await.expect("goes on").expect("an answer"), number);
        }

        let began = Instant::now();
        let overdue = answers.next().await.expect("an error").expect_err("the third stays away");
        assert_eq!((overdue.code(), began.elapsed()), (tonic::Code::Unavailable, PATIENCE));
        assert!(answers.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_call_is_waited_for_while_it_moves() {
        let movement = Movement::default();
        let taken = movement.clone();
        let call = async {
            for _ in 0..5 {
                tokio::time::sleep(PATIENCE * 9 / 10).await;
                taken.now();
            }
            std::future::pending().await
        };
        let began = Instant::now();
        let given_up = while_moving::<()>(call, &movement, PATIENCE).await;
        assert_eq!(given_up.map_err(|status| status.code()), Err(tonic::Code::Unavailable));
        assert_eq!(began.elapsed(), PATIENCE * 9 / 10 * 5 + PATIENCE);
    }
}
