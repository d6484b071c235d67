//! Follows the zone label of this node, from the first time that an endpoint has a zone hint.

use balsa_client::{Client, Event, Reflector, Scope};
use k8s_openapi::api::core::v1::Node;
use tokio::sync::mpsc::Receiver;
use tokio_util::sync::{CancellationToken, DropGuard};

const LABEL: &str = "topology.kubernetes.io/zone";

pub struct ZoneWatch {
    unstarted: Option<Reflector<Option<String>>>,
    events: Receiver<Event<Option<String>>>,
    running: Option<DropGuard>,
}

impl ZoneWatch {
    pub fn new(client: Client, node_name: &str) -> Self {
        let scope = Scope { field_selector: format!("metadata.name={node_name}"), ..Scope::default() };
        let mut reflector =
            Reflector::digesting(client, scope, |node: Node| node.metadata.labels?.remove(LABEL));
        Self { events: reflector.subscribe(), unstarted: Some(reflector), running: None }
    }

    pub fn start(&mut self) {
        if let Some(reflector) = self.unstarted.take() {
            let stop = CancellationToken::new();
            balsa_base::task::spawn(reflector.run(stop.clone()));
            self.running = Some(stop.drop_guard());
        }
    }

    /// Returns the zone once it differs from `known`. Safe to cancel.
    pub async fn other_than(&mut self, known: &Option<String>) -> Option<String> {
        while let Some(event) = self.events.recv().await {
            if let Event::Applied { new, .. } = event
                && *new != *known
            {
                return (*new).clone();
            }
        }
        std::future::pending().await
    }
}
