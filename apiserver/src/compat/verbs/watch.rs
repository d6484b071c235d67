//! The released watcher.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;

use super::select::Selection;
use crate::cache::{Cache, EventKind};
use crate::compat::cache::{CachedObject, Event, convert};
use crate::flowcontrol::Place;
use crate::operations::watch as new;
pub use crate::operations::watch::{Gone, Start};
use crate::pipeline::{Api, Target};

pub enum Given {
    Initial(Arc<CachedObject>),
    InitialEnd(u64),
    Event(EventKind, Arc<Event>),
    Converted(EventKind, Arc<CachedObject>),
}

impl From<&new::Given> for Given {
    fn from(given: &new::Given) -> Self {
        match given {
            new::Given::Initial(object) => Self::Initial(convert(object.clone())),
            new::Given::InitialEnd(revision) => Self::InitialEnd(*revision),
            new::Given::Event(kind, event) => Self::Event(*kind, convert(event.clone())),
            new::Given::Converted(kind, object) => Self::Converted(*kind, convert(object.clone())),
        }
    }
}

impl From<&Given> for new::Given {
    fn from(given: &Given) -> Self {
        match given {
            Given::Initial(object) => Self::Initial(convert(object.clone())),
            Given::InitialEnd(revision) => Self::InitialEnd(*revision),
            Given::Event(kind, event) => Self::Event(*kind, convert(event.clone())),
            Given::Converted(kind, object) => Self::Converted(*kind, convert(object.clone())),
        }
    }
}

impl Given {
    pub fn kind(&self) -> EventKind {
        new::Given::from(self).kind()
    }

    pub fn object(&self) -> Option<Arc<CachedObject>> {
        new::Given::from(self).object().map(convert)
    }
}

pub struct Watcher(new::Watcher);

/// It was released with this trait. The successor does the work.
impl Drop for Watcher {
    fn drop(&mut self) {}
}

pub async fn watch(
    api: &Api,
    target: &Target,
    selection: Selection,
    start: Start,
    place: Arc<Place>,
) -> Result<Watcher, ApiError> {
    new::watch(api, target, selection, start, place).await.map(Watcher)
}

impl Watcher {
    pub async fn ready(&mut self) {
        self.0.ready().await;
    }

    pub fn bookmark(&self, owed: u64) -> u64 {
        self.0.bookmark(owed)
    }

    pub fn has_initial(&self) -> bool {
        self.0.has_initial()
    }

    pub fn take(&mut self, out: &mut Vec<Given>) -> Result<bool, Gone> {
        let mut taken = Vec::from_iter(out.iter().map(new::Given::from));
        let outcome = self.0.take(&mut taken);
        *out = taken.iter().map(Given::from).collect();
        outcome
    }

    pub async fn convert(&self, cache: &Cache, kind: &Kind, given: &mut Vec<Given>) -> Result<(), ApiError> {
        let mut taken = Vec::from_iter(given.iter().map(new::Given::from));
        self.0.convert(cache, kind, &mut taken).await?;
        *given = taken.iter().map(Given::from).collect();
        Ok(())
    }
}
