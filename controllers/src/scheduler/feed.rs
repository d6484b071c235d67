//! The watches of the scheduler, merged into one bounded channel of changes to its state.
//!
//! Promised: the changes of one kind arrive in order, and before that kind is told as synced. Not promised: order between kinds.

use std::sync::Arc;

use balsa_proto::client::{Client, Event, Reflector, Resource, Scope};
use k8s_openapi::Resource as _;
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::limits::CHANGES_QUEUED;
use super::state::{Intake, Kinds, State, watched_kinds};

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
pub fn start(client: &Client, shutdown: &CancellationToken) -> (mpsc::Receiver<Fed>, Vec<&'static str>) {
    let (changes, inbox) = mpsc::channel(CHANGES_QUEUED);
    let mut feeds = Feeds { client, shutdown, changes, kinds: Vec::new() };
    watched_kinds(&mut feeds);
    (inbox, feeds.kinds)
}

impl Kinds for Feeds<'_> {
    fn kind<K: Resource>(&mut self, intake: Intake<K>) {
        let mut scope = Scope::default();
        if K::KIND == Pod::KIND {
            // Finished pods hold no room, and a cluster may keep thousands of them.
            scope.field_selector = "status.phase!=Succeeded,status.phase!=Failed".to_owned();
        }
        let mut reflector = Reflector::<K>::new(self.client.clone(), scope);
        tokio::spawn(forward(reflector.subscribe(), intake, self.changes.clone()));
        tokio::spawn(reflector.run(self.shutdown.clone()));
        self.kinds.push(K::KIND);
    }
}

async fn forward<K: Resource>(
    mut events: mpsc::Receiver<Event<K>>,
    intake: Intake<K>,
    changes: mpsc::Sender<Fed>,
) {
    while let Some(event) = events.recv().await {
        let fed = match event {
            Event::Applied { old, new } => Fed::Change(Box::new(move |state| apply(state, intake, old, new))),
            Event::Deleted(last) => Fed::Change(Box::new(move |state| intake(state, &last, None))),
            Event::Restarted if K::KIND == Pod::KIND => Fed::Change(Box::new(State::doubt_bindings)),
            Event::Restarted => continue,
            Event::Synced(_) => Fed::Synced(K::KIND),
        };
        if changes.send(fed).await.is_err() {
            return;
        }
    }
}

pub fn apply<K: Resource>(state: &mut State, intake: Intake<K>, old: Option<Arc<K>>, new: Arc<K>) {
    // A watch that was away may not tell that one object went before another took its name.
    if let Some(old) = old.filter(|old| old.metadata().uid != new.metadata().uid) {
        intake(state, &old, None);
    }
    intake(state, &new, Some(new.clone()));
}
