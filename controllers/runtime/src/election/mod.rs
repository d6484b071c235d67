//! Runs work only while this process holds the leader lease.

mod flags;

use balsa_client::{Client, LeaseLock, LeaseTiming};
use k8s_openapi::api::core::v1::ObjectReference;
use tokio_util::sync::CancellationToken;
use tracing::info;

pub use self::flags::ElectionArgs;
use crate::limits::LEAD_AGAIN_WAIT;
use crate::metrics;
use crate::reconcile::world::action::{Note, Severity};
use crate::recorder::Recorder;

/// Which lease to hold, and as whom.
#[derive(Clone, Debug)]
pub struct LeaderElection {
    pub namespace: String,
    pub name: String,
    /// An identity that survives a restart takes its lease back at once. No two running processes may share one.
    pub identity: String,
    pub timing: LeaseTiming,
}

impl LeaderElection {
    /// The identity is this host and process, as the stock components do it: `host_uuid`.
    #[expect(clippy::disallowed_methods, reason = "/proc does not wait for a disk")]
    pub fn new(namespace: String, name: String) -> Self {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        Self {
            namespace,
            name,
            identity: format!("{}_{}", host.trim(), uuid::Uuid::new_v4()),
            timing: LeaseTiming::default(),
        }
    }

    /// What `kubectl get events` tells of the lease.
    fn note(&self, what: &str) -> Note {
        let regarding = ObjectReference {
            api_version: Some("coordination.k8s.io/v1".to_owned()),
            kind: Some("Lease".to_owned()),
            namespace: Some(self.namespace.clone()),
            name: Some(self.name.clone()),
            ..ObjectReference::default()
        };
        let message = format!("{} {what}", self.identity);
        Note { regarding, severity: Severity::Normal, reason: "LeaderElection".to_owned(), message }
    }
}

/// Runs `work` whenever this process leads, or at once without an election, until `shutdown`.
pub async fn lead<F, Fut>(
    client: &Client,
    election: Option<&LeaderElection>,
    recorder: &Recorder,
    shutdown: &CancellationToken,
    work: F,
) where
    F: Fn(CancellationToken) -> Fut,
    Fut: Future<Output = ()>,
{
    let Some(election) = election else { return work(shutdown.child_token()).await };
    let LeaderElection { namespace, name, identity, timing } = election;
    let is_leader = metrics::leader(name);
    while !shutdown.is_cancelled() {
        let lock = LeaseLock::new(client.clone(), namespace, name, identity).timing(*timing);
        let lead = |leading| {
            recorder.record(election.note("became leader"));
            is_leader.set(1);
            work(leading)
        };
        let lost = lock.run(lead, shutdown.clone()).await;
        is_leader.set(0);
        recorder.record(election.note("stopped leading"));
        info!(lease = name, lost, "no longer leading");
        tokio::select! {
            () = tokio::time::sleep(LEAD_AGAIN_WAIT) => {}
            () = shutdown.cancelled() => {}
        }
    }
}
