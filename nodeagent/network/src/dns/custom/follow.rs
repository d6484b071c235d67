//! The task that watches the ConfigMap, publishes its [`Rules`], and records an Event for each part that is ignored.

use std::sync::Arc;

use balsa_client::{Client, Event as Change, ListOptions, Reflector, Scope};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ConfigMap, Event, EventSource, ObjectReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::Rules;
use super::read::{Cluster, read};
use crate::limits::{DNS_API_CALL, DNS_API_RETRY, DNS_PERMISSION_BACKOFF};
use crate::proxy::content_name;

const NAMESPACE: &str = "kube-system";
const NAME: &str = "coredns-custom";

pub(crate) struct Follower {
    client: Client,
    cluster: Cluster,
    rules: watch::Sender<Option<Arc<Rules>>>,
}

impl Follower {
    pub fn new(client: Client, cluster: Cluster) -> Self {
        Self { client, cluster, rules: watch::Sender::new(None) }
    }

    /// Holds `None` until the API server has answered.
    pub fn rules(&self) -> watch::Receiver<Option<Arc<Rules>>> {
        self.rules.subscribe()
    }

    /// Runs until it is dropped.
    pub async fn run(self) {
        let field_selector = format!("metadata.name={NAME}");
        self.wait_for_permission(&field_selector).await;
        let scope = Scope { namespace: NAMESPACE.to_owned(), field_selector, ..Scope::default() };
        let mut reflector = Reflector::<ConfigMap>::new(self.client.clone(), scope);
        let mut changes = reflector.subscribe();
        let following = async {
            while let Some(change) = changes.recv().await {
                match change {
                    Change::Applied { new, .. } => self.apply(&new).await,
                    Change::Deleted(_) => self.publish(Rules::default()),
                    Change::Synced(_) if self.rules.borrow().is_none() => self.publish(Rules::default()),
                    Change::Synced(_) | Change::Restarted => {}
                }
            }
        };
        tokio::join!(reflector.run(CancellationToken::new()), following);
    }

    /// An older or upstream API server does not let nodes read the ConfigMap. A reflector would ask it every second.
    async fn wait_for_permission(&self, field_selector: &str) {
        let options = ListOptions { field_selector: field_selector.to_owned(), ..ListOptions::default() };
        let mut pause = DNS_PERMISSION_BACKOFF.first;
        loop {
            match timeout(DNS_API_CALL, self.client.list::<ConfigMap>(NAMESPACE, &options)).await {
                Ok(Ok(_)) => return,
                Ok(Err(error)) if error.is_forbidden() => {
                    self.publish(Rules::default());
                    sleep(pause).await;
                    let next = DNS_PERMISSION_BACKOFF.after(pause);
                    // A server that is starting refuses too, so only a refusal that lasts is logged.
                    if pause < next && next == DNS_PERMISSION_BACKOFF.longest {
                        info!(%error, "DNS ignores the ConfigMap {NAME}: grant the Role balsa:node-dns of examples/stock-apiserver.yaml");
                    }
                    pause = next;
                }
                Ok(Err(_)) | Err(_) => sleep(DNS_API_RETRY).await,
            }
        }
    }

    async fn apply(&self, map: &ConfigMap) {
        let (rules, warnings) = read(map.data.as_ref().unwrap_or(&Default::default()), &self.cluster);
        self.publish(rules);
        for warning in warnings {
            warn!("ConfigMap {NAMESPACE}/{NAME}: {warning}");
            match timeout(DNS_API_CALL, self.client.create(&event(&map.metadata, warning))).await {
                Ok(Err(error)) if !error.is_already_exists() => debug!(%error, "event not posted"),
                Ok(_) => {}
                Err(_) => debug!("event not posted in time"),
            }
        }
    }

    fn publish(&self, rules: Rules) {
        self.rules.send_replace(Some(Arc::new(rules)));
    }
}

/// All nodes derive the same name, so each version of the ConfigMap gets each Event once.
fn event(map: &ObjectMeta, message: String) -> Event {
    let id = content_name(&format!("{:?} {:?} {message}", map.uid, map.resource_version));
    let now = Some(Time(Timestamp::now()));
    Event {
        metadata: ObjectMeta {
            name: Some(format!("{NAME}.{id}")),
            namespace: map.namespace.clone(),
            ..ObjectMeta::default()
        },
        involved_object: ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("ConfigMap".to_owned()),
            namespace: map.namespace.clone(),
            name: map.name.clone(),
            uid: map.uid.clone(),
            ..ObjectReference::default()
        },
        type_: Some("Warning".to_owned()),
        reason: Some("DirectiveIgnored".to_owned()),
        message: Some(message),
        source: Some(EventSource { component: Some("balsa-dns".to_owned()), host: None }),
        count: Some(1),
        first_timestamp: now.clone(),
        last_timestamp: now,
        ..Event::default()
    }
}
