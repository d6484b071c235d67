//! Follows the addresses and labels of all pods, and the labels of namespaces.
//!
//! A node may not read the pods of other nodes, whose specs hold secrets. Balsa's API server offers `podaddresses`
//! instead (`docs/adr/0042-network-policy.md`). On any other server the operator must let the node watch pods.

use std::sync::Arc;

use balsa_client::{Client, Event, Reflector, Scope, Store};
use k8s_openapi::api::core::v1::{Namespace, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::peer::{Labels, Peer};
use crate::limits;

/// Watches until it is dropped.
pub struct PeerWatch {
    pods: watch::Receiver<Option<Store<Peer>>>,
    namespaces: watch::Receiver<Option<Store<Labels>>>,
    _task: AbortOnDropHandle<()>,
}

impl PeerWatch {
    pub fn start(client: Client, changed: Arc<Notify>) -> Self {
        let ((pods_in, pods), (namespaces_in, namespaces)) = (watch::channel(None), watch::channel(None));
        let task = balsa_base::task::spawn(async move {
            let pods = async {
                loop {
                    let (addresses, whole) = (|pod: PodAddress| Peer::of(&pod.0), |pod: Pod| Peer::of(&pod));
                    follow(
                        Reflector::digesting(client.clone(), Scope::default(), addresses),
                        &pods_in,
                        &changed,
                    )
                    .await;
                    follow(Reflector::digesting(client.clone(), Scope::default(), whole), &pods_in, &changed)
                        .await;
                }
            };
            let namespaces = async {
                loop {
                    let labels = |namespace: Namespace| namespace.metadata.labels.unwrap_or_default();
                    let reflector = Reflector::digesting(client.clone(), Scope::default(), labels);
                    follow(reflector, &namespaces_in, &changed).await;
                }
            };
            tokio::join!(pods, namespaces);
        });
        Self { pods, namespaces, _task: AbortOnDropHandle::new(task) }
    }

    /// Returns nothing until both have been complete once.
    pub fn stores(&self) -> Option<(Store<Peer>, Store<Labels>)> {
        self.pods.borrow().clone().zip(self.namespaces.borrow().clone())
    }
}

/// Publishes the store once it is complete, and tells of each change. Returns when the server does not fill it.
async fn follow<K: PartialEq + Send + Sync + 'static>(
    mut reflector: Reflector<K>,
    published: &watch::Sender<Option<Store<K>>>,
    changed: &Notify,
) {
    let (store, mut events) = (reflector.store(), reflector.subscribe());
    let _task = AbortOnDropHandle::new(balsa_base::task::spawn(reflector.run(CancellationToken::new())));
    let later = || Instant::now() + limits::POLICY_PEER_SILENCE;
    let mut give_up = Some(later());
    loop {
        let event = tokio::select! {
            Some(event) = events.recv() => event,
            () = sleep_until(give_up.unwrap_or_else(later)), if give_up.is_some() => return,
            else => return,
        };
        give_up = match event {
            // A refused watch restarts again and again, which is no progress.
            Event::Restarted => give_up.or(Some(later())),
            Event::Applied { .. } | Event::Deleted(_) => give_up.and(Some(later())),
            Event::Synced(_) => {
                published.send_replace(Some(store.clone()));
                None
            }
        };
        if give_up.is_none() && !matches!(&event, Event::Applied { old: Some(old), new } if old == new) {
            changed.notify_one();
        }
    }
}

/// A pod without the fields that [`Peer`] does not need.
#[derive(Clone, Serialize, Deserialize)]
struct PodAddress(Pod);

impl k8s_openapi::Resource for PodAddress {
    const API_VERSION: &'static str = "networking.balsa.local/v1";
    const GROUP: &'static str = "networking.balsa.local";
    const KIND: &'static str = "PodAddress";
    const VERSION: &'static str = "v1";
    const URL_PATH_SEGMENT: &'static str = "podaddresses";
    type Scope = k8s_openapi::NamespaceResourceScope;
}

impl k8s_openapi::Metadata for PodAddress {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.0.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.0.metadata
    }
}
