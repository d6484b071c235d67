//! Answers the progress requests of one watch stream.
//!
//! The store is read only for a stream with an authorized subscription, with a seat of that subscription's user, and once at a
//! time. Requests that arrive meanwhile share the next read, so each is answered with a revision that was read after it.

use std::sync::Arc;

use balsa_schema::error::ApiError;
use tokio::sync::{Notify, watch};

use crate::flowcontrol::Listing;
use crate::grpc::{Selected, placed};
use crate::limits;
use crate::pipeline::Api;

#[derive(Default)]
pub struct Progress {
    requested: Notify,
    /// The subscription that was authorized last.
    granted: watch::Sender<Option<Arc<Selected>>>,
    /// Each subscription has a receiver, and reports what it sees there.
    revision: watch::Sender<u64>,
}

impl Progress {
    pub fn request(&self) {
        if self.has_subscribers() {
            self.requested.notify_one();
        }
    }

    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.revision.subscribe()
    }

    pub(super) fn grant(&self, selected: Arc<Selected>) {
        self.granted.send_replace(Some(selected));
    }

    /// Never returns.
    pub async fn report(&self, api: &Api) {
        let mut granted = self.granted.subscribe();
        loop {
            self.requested.notified().await;
            let selected = granted.wait_for(Option::is_some).await.ok().and_then(|granted| granted.clone());
            let selected = selected.expect("the sender lives in `self`");
            match current_revision(api, &selected).await {
                Ok(revision) => {
                    self.revision.send_replace(revision);
                }
                Err(error) => {
                    // The protocol has no answer for a failure, and the client waits.
                    tracing::debug!(%error, "a progress request is tried again");
                    self.request();
                }
            }
            tokio::time::sleep(limits::GRPC_PROGRESS_PAUSE).await;
        }
    }

    fn has_subscribers(&self) -> bool {
        self.revision.receiver_count() > 0
    }
}

/// The main store's revision, once each cache has caught up with its store.
async fn current_revision(api: &Api, selected: &Selected) -> Result<u64, ApiError> {
    let _place = placed(api, selected, Listing::default()).await?;
    for (cache, store) in api.cache.each().zip(api.store.each()).skip(1) {
        crate::pipeline::catch_up(cache, store, &selected.target).await?;
    }
    let revision = api.store.current_revision().await.map_err(ApiError::internal)?;
    api.cache.wait_for(revision).await?;
    Ok(revision)
}
