//! Keeps an error of the node agent, the controllers, the scheduler or the ingress controller from stopping the store and the API server.
//!
//! Such a part is started again until it works, and `balsa status` shows its error meanwhile. One bad file on all machines
//! would otherwise stop the cluster at the next power cut.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use balsa_base::backoff::Backoff;
use futures::future::BoxFuture;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::cluster::duty::DutyContext;
use crate::cluster::settings::Settings;
use crate::host::part::Part;

/// Below the 50 s after which a silent node becomes NotReady. A part that ran for the longest pause starts again at the first.
const RESTART: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) };
/// All parts together take a tenth of a report.
const CAUSE_CHARS: usize = 600;

/// The last error of each part that does not serve.
pub type Failures = BTreeMap<Part, String>;

/// Whether this process goes on without the part.
pub fn is_optional(settings: &Settings, part: Part) -> bool {
    !matches!(part, Part::Store | Part::Apiserver | Part::Keeper)
        && (settings.runs(Part::Store) || settings.runs(Part::Apiserver))
}

/// Repeats `attempt` until `stop`. `ready` fires when the part serves for the first time.
pub async fn supervise(
    part: Part,
    attempt: impl Fn(oneshot::Sender<()>, CancellationToken) -> BoxFuture<'static, Result<()>>,
    failures: watch::Sender<Failures>,
    ready: oneshot::Sender<()>,
    stop: CancellationToken,
) -> Result<()> {
    let mut ready = Some(ready);
    let mut pause = Duration::ZERO;
    loop {
        let began = Instant::now();
        let (serving, is_serving) = oneshot::channel();
        let token = stop.child_token();
        let mut run = attempt(serving, token.clone());
        let ended = tokio::select! {
            ended = &mut run => ended,
            Ok(()) = is_serving => {
                failures.send_if_modified(|failures| failures.remove(&part).is_some());
                // The receiver is gone only during shutdown.
                let _ = ready.take().map(|ready| ready.send(()));
                run.await
            }
        };
        // This stops the tasks that the attempt has left.
        token.cancel();
        if stop.is_cancelled() {
            return Ok(());
        }
        let cause = ended.map_or_else(|error| format!("{error:#}"), |()| "it ended by itself".to_owned());
        pause = if began.elapsed() > RESTART.longest { RESTART.first } else { RESTART.after(pause) };
        tracing::warn!(cause, "{} has stopped; it starts again in {} s", part.title(), pause.as_secs());
        failures.send_modify(|failures| drop(failures.insert(part, cause)));
        if stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_none() {
            return Ok(());
        }
    }
}

/// Copies the failures into the machine's report.
pub async fn duty(context: DutyContext, mut failures: watch::Receiver<Failures>) -> Result<()> {
    while failures.changed().await.is_ok() {
        let failures = failures.borrow_and_update().clone();
        for part in Part::ALL {
            let problem = failures.get(&part).map(|cause| {
                // A parser's further lines may quote the file.
                let cause = cause.lines().next().unwrap_or_default();
                format!("{} does not run: {cause:.CAUSE_CHARS$}; run balsa check there", part.title())
            });
            context.set_problem(&format!("part-{part}"), problem);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_part_is_reported_and_started_again_until_it_serves() {
        let attempts = AtomicU32::new(0);
        let attempt = move |ready: oneshot::Sender<()>, stop: CancellationToken| {
            let number = attempts.fetch_add(1, Ordering::Relaxed);
            let run = async move {
                anyhow::ensure!(number == 7, "bad file");
                ready.send(()).unwrap();
                stop.cancelled().await;
                Ok(())
            };
            run.boxed()
        };
        let (failures, mut seen) = watch::channel(Failures::new());
        let (ready, is_ready) = oneshot::channel();
        let stop = CancellationToken::new();
        let began = Instant::now();
        let supervisor = tokio::spawn(supervise(Part::Scheduler, attempt, failures, ready, stop.clone()));
        seen.changed().await.unwrap();
        assert_eq!(seen.borrow()[&Part::Scheduler], "bad file");
        is_ready.await.unwrap();
        assert_eq!(began.elapsed().as_secs(), 1 + 2 + 4 + 8 + 16 + 30 + 30);
        assert!(seen.borrow().is_empty());
        stop.cancel();
        supervisor.await.unwrap().unwrap();
    }
}
