//! Records the calls to a plugin in a test, and answers one of them late, wrongly or never.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tonic::{Response, Status};

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Fault {
    /// Does nothing and fails.
    Refuses,
    /// Does the work and fails, so that it is asked twice.
    LosesAnswer,
    /// Does nothing and reports success.
    Lies,
    /// Does the work when `resume` is notified, which may be never.
    Stalls,
}

#[derive(Default)]
pub struct Calls {
    pub log: Mutex<Vec<String>>,
    /// Strikes the next call that starts with this word.
    pub fault: Mutex<Option<(&'static str, Fault)>>,
    pub stalled: Notify,
    pub resume: Notify,
}

impl Calls {
    pub fn take(&self) -> String {
        std::mem::take(&mut *self.log.lock()).join(", ")
    }

    pub async fn answer<T: Default>(
        &self,
        call: &str,
        work: impl FnOnce() -> T,
    ) -> tonic::Result<Response<T>> {
        let fault = self.fault.lock().take_if(|(name, _)| call.starts_with(*name)).map(|(_, fault)| fault);
        match fault {
            Some(Fault::Refuses) => return Err(Status::internal("refused")),
            Some(Fault::Lies) => return Ok(Response::new(T::default())),
            Some(Fault::Stalls) => {
                self.stalled.notify_one();
                self.resume.notified().await;
            }
            Some(Fault::LosesAnswer) | None => {}
        }
        self.log.lock().push(call.to_owned());
        let done = Response::new(work());
        if fault == Some(Fault::LosesAnswer) { Err(Status::unavailable("lost")) } else { Ok(done) }
    }

    /// Lets the deadline pass if the plugin stalls.
    pub async fn impatiently<T>(&self, deadline: Duration, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        tokio::select! {
            done = &mut work => return done,
            () = self.stalled.notified() => skip(deadline).await,
        }
        work.await
    }
}

pub async fn skip(time: Duration) {
    tokio::task::yield_now().await;
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}
