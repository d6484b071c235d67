//! Elects a leader with a Lease, by default with upstream's timing (15 s, 10 s, 2 s).
//!
//! ```text
//!  waiting ──lease free, expired, or ours──► leading ──renewal failed for 10 s──► lost
//! ```
//! Safety rests on bounded clock *rate* drift, not on equal clocks: expiry is judged by how long the same record has
//! been seen, on our own monotonic clock. A lost leader's token is cancelled before another can take over.

use std::future::Future;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::api::Client;
use super::error::Error;

const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
/// A failed renewal is tried this often in a retry period, so that the leader reaches a restarted server before most nodes.
const RETRIES_PER_PERIOD: u32 = 8;

/// The durations of an election; each must be shorter than the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseTiming {
    /// Other candidates wait this long after the last renewal. It is rounded up to seconds.
    pub lease_duration: Duration,
    /// The leader gives up when it could not renew for this long.
    pub renew_deadline: Duration,
    pub retry_period: Duration,
}

impl Default for LeaseTiming {
    fn default() -> Self {
        let [lease_duration, renew_deadline, retry_period] = [15, 10, 2].map(Duration::from_secs);
        Self { lease_duration, renew_deadline, retry_period }
    }
}

impl LeaseTiming {
    /// When the leader stops, after a renewal that has just been answered. Others may have seen it since it was `sent`.
    fn deadline(self, sent: Instant) -> Instant {
        (Instant::now() + self.renew_deadline).min(sent + (self.renew_deadline + self.lease_duration) / 2)
    }
}

/// A candidate for one lease.
pub struct LeaseLock {
    client: Client,
    namespace: String,
    name: String,
    identity: String,
    timing: LeaseTiming,
    /// The record last seen, and since when it has not changed.
    observed: Option<(String, Instant)>,
    /// The record of our last renewal.
    written: Option<Box<Lease>>,
}

impl LeaseLock {
    /// `identity` must be unique among candidates; one that survives a restart takes its own lease back at once.
    pub fn new(client: Client, namespace: &str, name: &str, identity: &str) -> Self {
        Self {
            client,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            identity: identity.to_owned(),
            timing: LeaseTiming::default(),
            observed: None,
            written: None,
        }
    }

    pub fn timing(self, timing: LeaseTiming) -> Self {
        Self { timing, ..self }
    }

    /// Waits to lead, then runs `on_leading` with a token that is cancelled when leadership is lost or on shutdown.
    /// Returns when that future has ended; true if leadership was lost without a shutdown.
    pub async fn run<F, Fut>(mut self, on_leading: F, shutdown: CancellationToken) -> bool
    where
        F: FnOnce(CancellationToken) -> Fut,
        Fut: Future<Output = ()>,
    {
        let deadline = tokio::select! {
            () = shutdown.cancelled() => return false,
            deadline = self.acquire() => deadline,
        };
        tracing::info!(lease = %self.name, identity = %self.identity, "leading");
        let leading = shutdown.child_token();
        let work = on_leading(leading.clone());
        tokio::pin!(work);
        let (ended, lost) = tokio::select! {
            () = &mut work => (true, false),
            () = self.keep(deadline) => (false, !shutdown.is_cancelled()),
            () = shutdown.cancelled() => (false, false),
        };
        leading.cancel();
        if lost {
            tracing::warn!(lease = %self.name, "leadership lost");
        }
        if !ended {
            work.await;
        }
        if !lost {
            // A shutdown does not wait for an API that is down: the lease expires anyway.
            let _ = tokio::time::timeout(RELEASE_TIMEOUT, self.release()).await;
        }
        lost
    }

    /// Returns the deadline of the first renewal.
    async fn acquire(&mut self) -> Instant {
        loop {
            let sent = Instant::now();
            match self.try_take().await {
                Ok(true) if sent.elapsed() < self.timing.renew_deadline => return self.timing.deadline(sent),
                Ok(_) => {}
                Err(error) => tracing::debug!(lease = %self.name, %error, "cannot take the lease yet"),
            }
            tokio::time::sleep(self.timing.retry_period).await;
        }
    }

    /// Returns when the lease could not be renewed within the deadline.
    async fn keep(&mut self, mut deadline: Instant) {
        let mut pause = self.timing.retry_period;
        loop {
            tokio::time::sleep_until(deadline.min(Instant::now() + pause)).await;
            let sent = Instant::now();
            match tokio::time::timeout_at(deadline, self.try_take()).await {
                Ok(Ok(true)) => {
                    (deadline, pause) =
                        (self.timing.deadline(sent), self.timing.retry_period.saturating_sub(sent.elapsed()))
                }
                Ok(Ok(false)) => return,
                Ok(Err(error)) if Instant::now() < deadline => {
                    pause = self.timing.retry_period / RETRIES_PER_PERIOD;
                    tracing::debug!(lease = %self.name, %error, "renewal failed; trying again");
                }
                Ok(Err(_)) | Err(_) => return,
            }
        }
    }

    /// Takes or renews; false while another holds it.
    async fn try_take(&mut self) -> Result<bool, Error> {
        // Its version guards the write, so a read is needed only if someone else has touched it.
        if let Some(written) = self.written.take()
            && self.replace(*written).await.is_ok_and(|is_ours| is_ours)
        {
            return Ok(true);
        }
        let present: Lease = match self.client.get(&self.namespace, &self.name).await {
            Ok(lease) => lease,
            Err(error) if error.is_not_found() => return self.create().await,
            Err(error) => return Err(error),
        };
        if !self.may_take(&present) {
            return Ok(false);
        }
        self.replace(present).await
    }

    async fn replace(&mut self, mut lease: Lease) -> Result<bool, Error> {
        lease.spec = Some(self.next_spec(lease.spec.as_ref()));
        match self.client.update(&lease).await {
            Ok(written) => {
                self.written = Some(Box::new(written));
                Ok(true)
            }
            Err(error) if error.is_conflict() => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn create(&mut self) -> Result<bool, Error> {
        let metadata = ObjectMeta {
            name: Some(self.name.clone()),
            namespace: Some(self.namespace.clone()),
            ..Default::default()
        };
        let lease = Lease { metadata, spec: Some(self.next_spec(None)) };
        match self.client.create(&lease).await {
            Ok(_) => Ok(true),
            Err(error) if error.is_already_exists() => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn may_take(&mut self, lease: &Lease) -> bool {
        let holder = lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref()).unwrap_or("");
        if holder.is_empty() || holder == self.identity {
            return true;
        }
        let version = lease.metadata.resource_version.clone().unwrap_or_default();
        let duration = lease.spec.as_ref().and_then(|spec| spec.lease_duration_seconds).unwrap_or(0);
        let duration = u64::try_from(duration).map_or(self.timing.lease_duration, Duration::from_secs);
        match &self.observed {
            Some((seen, since)) if *seen == version => since.elapsed() > duration,
            _ => {
                self.observed = Some((version, Instant::now()));
                false
            }
        }
    }

    fn next_spec(&self, present: Option<&LeaseSpec>) -> LeaseSpec {
        let now = MicroTime(Timestamp::now());
        let held =
            present.is_some_and(|spec| spec.holder_identity.as_deref() == Some(self.identity.as_str()));
        let transitions = present.and_then(|spec| spec.lease_transitions).unwrap_or(0);
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(self.timing.lease_duration.as_millis().div_ceil(1000)).ok(),
            acquire_time: if held {
                present.and_then(|spec| spec.acquire_time.clone())
            } else {
                Some(now.clone())
            },
            renew_time: Some(now),
            lease_transitions: Some(if held || present.is_none() { transitions } else { transitions + 1 }),
            ..present.cloned().unwrap_or_default()
        }
    }

    /// Lets the next candidate in without a wait. Best effort: the lease expires anyway.
    async fn release(&mut self) {
        let Ok(mut lease) = self.client.get::<Lease>(&self.namespace, &self.name).await else { return };
        let Some(spec) = lease.spec.as_mut() else { return };
        if spec.holder_identity.as_deref() != Some(self.identity.as_str()) {
            return;
        }
        spec.holder_identity = Some(String::new());
        spec.lease_duration_seconds = Some(1);
        if let Err(error) = self.client.update(&lease).await {
            tracing::debug!(lease = %self.name, %error, "lease not released; it will expire");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_late_answer_does_not_let_the_leader_outlast_its_lease() {
        let (timing, sent) = (LeaseTiming::default(), Instant::now());
        assert_eq!(timing.deadline(sent), sent + timing.renew_deadline);
        tokio::time::advance(timing.renew_deadline - timing.retry_period).await;
        assert!(timing.deadline(sent) < sent + timing.lease_duration);
    }
}
