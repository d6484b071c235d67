//! The node's Lease in `kube-node-lease`: cheap proof of life, renewed every 10 s.

use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff::jittered;
use balsa_client::{Error, ObjectKey};
use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta, OwnerReference};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use crate::api_link::ApiLink;
use crate::limits;

/// The kubelet's share of the pause that is added at random.
const JITTER: f64 = 0.04;

/// Each pause counts from the answer, as in the kubelet. A slow API server so gets fewer renewals, and its queues do not overflow.
pub async fn run(link: Arc<dyn ApiLink>, node_name: String, shutdown: CancellationToken) {
    let mut held = None;
    while !shutdown.is_cancelled() {
        let known = held.take();
        let pause = match renew(link.as_ref(), &node_name, known.clone()).await {
            Ok(lease) => {
                held = Some(lease);
                limits::LEASE_RENEW.mul_f64(1.0 + rand::random_range(0.0..JITTER))
            }
            Err(error) if error.is_conflict() => {
                debug!(%error, "node lease changed by another; read again");
                limits::REGISTER_RETRY
            }
            Err(error) if error.is_not_found() => {
                debug!(%error, "the node is not registered yet, and its lease names it as owner");
                limits::REGISTER_RETRY
            }
            Err(error) if error.code() == Some(429) => {
                warn!(%error, "node lease not renewed; tried again");
                // The Lease is unchanged, and reading it would double the load.
                held = known;
                jittered(limits::LEASE_RENEW / 2)
            }
            Err(error) => {
                warn!(%error, "node lease not renewed; tried again");
                limits::REGISTER_RETRY * 5
            }
        };
        shutdown.run_until_cancelled(sleep(pause)).await;
    }
}

/// The pause until an unchanged status is reported again. It varies, or the burst after an outage would return every five minutes.
pub(crate) fn status_pause() -> Duration {
    limits::NODE_STATUS_REPORT.mul_f64(rand::random_range(0.5..1.5))
}

/// The last answer's resourceVersion makes the next renewal one request.
async fn renew(link: &dyn ApiLink, node_name: &str, held: Option<Lease>) -> Result<Lease, Error> {
    let key = ObjectKey::new("kube-node-lease", node_name);
    let current = match held {
        Some(lease) => Ok(lease),
        None => link.lease(&key).await,
    };
    match current {
        Ok(mut lease) => {
            lease.spec = Some(spec(node_name));
            link.update_lease(&lease).await
        }
        Err(error) if error.is_not_found() => {
            let owner = link.node(node_name).await?;
            let metadata = ObjectMeta {
                name: Some(key.name),
                namespace: Some(key.namespace),
                owner_references: Some(vec![OwnerReference {
                    api_version: "v1".to_owned(),
                    kind: "Node".to_owned(),
                    name: node_name.to_owned(),
                    uid: owner.metadata.uid.unwrap_or_default(),
                    ..OwnerReference::default()
                }]),
                ..ObjectMeta::default()
            };
            link.create_lease(&Lease { metadata, spec: Some(spec(node_name)) }).await
        }
        Err(error) => Err(error),
    }
}

fn spec(node_name: &str) -> LeaseSpec {
    LeaseSpec {
        holder_identity: Some(node_name.to_owned()),
        lease_duration_seconds: i32::try_from(limits::LEASE_DURATION.as_secs()).ok(),
        renew_time: Some(MicroTime(Timestamp::now())),
        ..LeaseSpec::default()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::sync::Semaphore;

    use super::*;

    /// Has the room of `node-high` for a fiftieth of 5,000 nodes, and serves half as many requests as they want to send.
    struct Overloaded {
        places: Semaphore,
        seats: Semaphore,
        reads: AtomicUsize,
        refusals: AtomicUsize,
        renewals: AtomicUsize,
    }

    #[async_trait::async_trait]
    impl ApiLink for Overloaded {
        async fn lease(&self, _: &ObjectKey) -> Result<Lease, Error> {
            self.reads.fetch_add(1, Ordering::Relaxed);
            Ok(Lease::default())
        }

        async fn update_lease(&self, lease: &Lease) -> Result<Lease, Error> {
            let Ok(_place) = self.places.try_acquire() else {
                self.refusals.fetch_add(1, Ordering::Relaxed);
                return Err(Error::Api(serde_json::from_str(r#"{"code":429}"#).unwrap()));
            };
            let _seat = self.seats.acquire().await;
            sleep(Duration::from_secs(1)).await;
            self.renewals.fetch_add(1, Ordering::Relaxed);
            Ok(lease.clone())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_adapt_to_a_slow_server_and_read_nothing_after_a_refusal() {
        let (reads, refusals, renewals) = Default::default();
        let server = Arc::new(Overloaded {
            places: Semaphore::new(70),
            seats: Semaphore::new(5),
            reads,
            refusals,
            renewals,
        });
        for _ in 0..100 {
            tokio::spawn(run(server.clone(), "node".into(), CancellationToken::new()));
        }
        let next_minute = async || {
            sleep(Duration::from_secs(60)).await;
            [&server.reads, &server.refusals, &server.renewals].map(|count| count.swap(0, Ordering::Relaxed))
        };
        next_minute().await;
        let slow = next_minute().await;
        assert!(matches!(slow, [0, 0, (290..)]), "{slow:?}");
        server.places.close();
        let refusing = next_minute().await;
        assert!(matches!(refusing, [0, (100..), _]), "{refusing:?}");
    }
}
