//! Merges the scheduler's watches into one bounded channel.
//!
//! Promised: the changes of one kind arrive in order, and before that kind is told as synced. Not promised: order between kinds.

use std::sync::Arc;

use balsa_client::{Client, Event, Reflector, Resource, ResourceType, Scope};
use balsa_controller_runtime::promoted;
use k8s_openapi::Resource as _;
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::config::Policy;
use crate::digest::Digest;
use crate::limits::{CHANGES_QUEUED, DISCOVERY_RETRY};
use crate::state::{Intake, Kinds, State, watched_kinds};

pub enum Fed {
    Change(Box<dyn FnOnce(&mut State) + Send>),
    /// All objects of this kind have been told.
    Synced(&'static str),
}

struct Feeds<'a> {
    client: &'a Client,
    shutdown: &'a CancellationToken,
    changes: mpsc::Sender<Fed>,
    kinds: Vec<&'static str>,
}

/// Returns the channel and the names of the kinds.
pub fn start(
    client: &Client,
    policy: &Arc<Policy>,
    shutdown: &CancellationToken,
) -> (mpsc::Receiver<Fed>, Vec<&'static str>) {
    let (changes, inbox) = mpsc::channel(CHANGES_QUEUED);
    let mut feeds = Feeds { client, shutdown, changes, kinds: Vec::new() };
    watched_kinds(policy, &mut feeds);
    (inbox, feeds.kinds)
}

impl Kinds for Feeds<'_> {
    fn digested<K: Resource, T: Digest>(
        &mut self,
        digest: impl Fn(K) -> T + Send + Sync + 'static,
        intake: Intake<T>,
    ) {
        let mut scope = Scope::default();
        if K::KIND == Pod::KIND {
            // Finished pods hold no room, and a cluster may keep thousands of them.
            scope.field_selector = "status.phase!=Succeeded,status.phase!=Failed".to_owned();
        }
        let mut reflector = Reflector::digesting(self.client.clone(), scope, move |mut object: K| {
            object.metadata_mut().managed_fields = None;
            digest(object)
        });
        balsa_base::task::spawn(forward(K::KIND, reflector.subscribe(), intake, self.changes.clone()));
        let (client, changes, shutdown) = (self.client.clone(), self.changes.clone(), self.shutdown.clone());
        balsa_base::task::spawn(self.shutdown.clone().run_until_cancelled_owned(async move {
            let mut version = promoted::version::<K>();
            if version != K::VERSION {
                match promoted::served_version::<K>(&discover(&client).await) {
                    Some(served) => version = served,
                    // An older server has no such objects. The watch keeps asking, for the time after its upgrade.
                    None => drop(changes.send(Fed::Synced(K::KIND)).await),
                }
            }
            reflector.in_version(version).run(shutdown).await;
        }));
        self.kinds.push(K::KIND);
    }
}

async fn discover(client: &Client) -> Vec<ResourceType> {
    loop {
        match client.discover().await {
            Ok(served) => return served,
            Err(error) => tracing::debug!(%error, "discovery failed"),
        }
        tokio::time::sleep(DISCOVERY_RETRY).await;
    }
}

async fn forward<K: Digest>(
    kind: &'static str,
    mut events: mpsc::Receiver<Event<K>>,
    intake: Intake<K>,
    changes: mpsc::Sender<Fed>,
) {
    while let Some(event) = events.recv().await {
        let fed = match event {
            Event::Applied { old, new } => Fed::Change(Box::new(move |state| apply(state, intake, old, new))),
            Event::Deleted(last) => Fed::Change(Box::new(move |state| intake(state, &last, None))),
            Event::Restarted if kind == Pod::KIND => Fed::Change(Box::new(State::doubt_bindings)),
            Event::Restarted => continue,
            Event::Synced(_) => Fed::Synced(kind),
        };
        if changes.send(fed).await.is_err() {
            return;
        }
    }
}

pub fn apply<K: Digest>(state: &mut State, intake: Intake<K>, old: Option<Arc<K>>, new: Arc<K>) {
    // A watch that was away may not tell that one object went before another took its name.
    if let Some(old) = old.filter(|old| old.uid() != new.uid()) {
        intake(state, &old, None);
    }
    intake(state, &new, Some(new.clone()));
}
