//! One subscription of a watch stream, from its authorization to its last answer.

use std::sync::Arc;
use std::time::Instant;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_wire::resources as pb;
use balsa_wire::resources::watch_response::Response as Told;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::outbox::{Closed, Outbox};
use super::progress::Progress;
use crate::audit::AuditContext;
use crate::cache::EventKind;
use crate::flowcontrol::Listing;
use crate::grpc::call::Call;
use crate::grpc::{Selected, Selectors, placed, pod_addresses, selected, to_status};
use crate::http::render;
use crate::http::resource::note_deprecation;
use crate::metrics::{LongRunning, Manner, Sent, Subject};
use crate::negotiate::META_V1;
use crate::operations::select::Selection;
use crate::operations::watch::{Given, Start, Watcher, watch as open};
use crate::pipeline::SharedApi;
use crate::{limits, serving};

pub struct Subscription {
    api: SharedApi,
    /// The cache of the watched kind, once that is known.
    cache: crate::cache::Cache,
    watch_id: u64,
    form: Form,
    began: Instant,
    out: Outbox,
    reports: watch::Receiver<u64>,
}

/// Holds the request, which is freed once the subscription is open.
pub struct Opening {
    pub call: Call,
    pub create: pb::WatchCreate,
    pub progress: Arc<Progress>,
}

/// Holds the state of an open subscription.
struct Opened {
    kind: Arc<Kind>,
    watcher: Watcher,
    sent: Sent,
    _counted: LongRunning,
    /// Its events end when it is dropped.
    _audit: AuditContext,
}

/// The part of each object that is sent.
#[derive(Clone, Copy)]
enum Form {
    Whole,
    Metadata,
    PodAddresses,
}

/// Why a subscription is over.
enum End {
    Closed,
    Compacted,
    Failed(ApiError),
}

impl From<Closed> for End {
    fn from(_: Closed) -> End {
        End::Closed
    }
}

impl Subscription {
    pub fn new(api: SharedApi, out: Outbox, Opening { create, progress, .. }: &Opening) -> Subscription {
        let form = match create.projection() {
            // The caller may see no more, whichever projection it asks for.
            _ if create.target.as_ref().is_some_and(pod_addresses::is_meant) => Form::PodAddresses,
            pb::Projection::Metadata => Form::Metadata,
            pb::Projection::Full => Form::Whole,
        };
        Subscription {
            cache: api.cache.clone(),
            api,
            watch_id: create.watch_id,
            form,
            began: Instant::now(),
            out,
            reports: progress.subscribe(),
        }
    }

    /// Cancels `token` before its last answer, so that the client may use the id again as soon as it reads that.
    ///
    /// Each node has a dozen subscriptions, which mostly wait. So all steps but the wait are boxed, and hold no memory meanwhile.
    pub async fn run(&mut self, opening: Box<Opening>, token: CancellationToken) {
        let end = token.run_until_cancelled(self.serve(opening)).await;
        token.cancel();
        Box::pin(self.finish(end)).await;
    }

    async fn finish(&self, end: Option<End>) {
        match end {
            None | Some(End::Closed) => {}
            Some(End::Compacted) => {
                let mark = pb::WatchMark { resource_version: self.cache.revision() };
                let _ = self.tell(Told::Compacted(mark)).await;
            }
            Some(End::Failed(error)) if error.code() == 401 => self.out.fail(to_status(&error)),
            Some(End::Failed(error)) => self.out.end(self.watch_id, &error).await,
        }
    }

    async fn serve(&mut self, opening: Box<Opening>) -> End {
        let mut opened = match Box::pin(serving::request(self.start(opening))).await {
            Ok(opened) => opened,
            Err(end) => return end,
        };
        loop {
            let report = self.wait(&mut opened).await;
            if let Err(end) = Box::pin(self.send(&mut opened, report)).await {
                return end;
            }
        }
    }

    async fn start(&mut self, opening: Box<Opening>) -> Result<Box<Opened>, End> {
        let opened = self.open_in_turn(&opening).await;
        if let Some(subject) = serving::subject() {
            self.api.metrics.requests.count(&subject, opened.as_ref().map_or_else(ApiError::code, |_| 200));
        }
        let (selected, watcher) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                opening.call.ends(0, Err(&error)).await;
                return Err(if error.code() == 410 { End::Compacted } else { End::Failed(error) });
            }
        };
        let Selected { info, target, .. } = &*selected;
        let metrics = &self.api.metrics;
        let _counted = metrics.requests.run_long(&Subject::of(info, Some(&target.kind), Manner::default()));
        let sent = metrics.watches.begin(&target.kind, &target.namespace, &target.name);
        note_deprecation(target, &opening.call.audit());
        opening.call.starts().await;
        Ok(Box::new(Opened {
            kind: target.kind.clone(),
            watcher,
            sent,
            _counted,
            _audit: opening.call.audit(),
        }))
    }

    async fn open_in_turn(&mut self, opening: &Opening) -> Result<(Arc<Selected>, Watcher), ApiError> {
        let api = self.api.clone();
        let slots = &api.flow.capacity().opening_watches;
        let turn = if opening.call.is_from_node() {
            Some(slots.acquire(&opening.call.consumer()).await)
        } else {
            None
        };
        let mut opening = std::pin::pin!(self.open(opening));
        while turn.is_some() {
            match tokio::time::timeout(limits::OPENING_TURN, &mut opening).await {
                Ok(opened) => return opened,
                Err(_) if api.cache.is_filled() => break,
                Err(_) => {}
            }
        }
        drop(turn);
        opening.await
    }

    async fn open(&mut self, opening: &Opening) -> Result<(Arc<Selected>, Watcher), ApiError> {
        let (api, create) = (&self.api, &opening.create);
        let selectors = Selectors { field: &create.field_selector, label: &create.label_selector };
        let found = Arc::new(selected(api, &opening.call, "watch", create.target.clone(), selectors).await?);
        self.cache = api.cache.of(&found.target.kind).clone();
        opening.progress.grant(found.clone());
        let selection = Selection::parse(&found.target, &create.label_selector, &create.field_selector)?;
        let start = match create.resource_version {
            0 => Start::State { at_least: None, marks_end: true },
            revision => Start::After(revision),
        };
        let sends_state = matches!(start, Start::State { .. });
        let listing = Listing { has_selector: !selection.takes_all(), sends_state, ..Listing::default() };
        let place = placed(api, &found, listing).await?;
        let watcher = open(api, &found.target, selection, start, Arc::new(place)).await?;
        Ok((found, watcher))
    }

    /// Waits for events, or returns a revision to report.
    async fn wait(&mut self, opened: &mut Opened) -> Option<u64> {
        tokio::select! {
            () = opened.watcher.ready() => None,
            Ok(()) = self.reports.changed() => { let main = *self.reports.borrow_and_update(); Some(if self.api.store.is_overridden(&opened.kind) { self.cache.revision() } else { main }) }
        }
    }

    async fn send(
        &self,
        Opened { kind, watcher, sent, .. }: &mut Opened,
        report: Option<u64>,
    ) -> Result<(), End> {
        while self.send_batch(kind, watcher, sent).await? {}
        if let Some(revision) = report {
            self.tell(Told::Progress(pb::WatchMark { resource_version: watcher.bookmark(revision) })).await?;
        }
        Ok(())
    }

    /// Returns true if there may be more.
    async fn send_batch(&self, kind: &Kind, watcher: &mut Watcher, sent: &Sent) -> Result<bool, End> {
        let mut given = Vec::new();
        let more = watcher.take(&mut given).map_err(|_| End::Compacted)?;
        watcher.convert(&self.api.cache, kind, &mut given).await.map_err(End::Failed)?;
        let (mut rest, synced) = match given.as_slice() {
            [rest @ .., Given::InitialEnd(revision)] => (rest, Some(*revision)),
            all => (all, None),
        };
        while !rest.is_empty() {
            self.out.send(self.watch_id, || self.chunk(kind, &mut rest, sent)).await?;
        }
        if let Some(resource_version) = synced {
            sent.state(self.began.elapsed());
            self.tell(Told::Synced(pb::WatchMark { resource_version })).await?;
        }
        Ok(more)
    }

    /// Encodes events from the front of `rest` until they fill a chunk.
    fn chunk(&self, kind: &Kind, rest: &mut &[Given], sent: &Sent) -> Told {
        let (mut events, mut size_bytes) = (Vec::new(), 0);
        while size_bytes < limits::LIST_CHUNK_BYTES
            && let Some(given) = rest.split_off_first()
        {
            let Some(event) = self.event(kind, given) else { continue };
            sent.event(event.json.len());
            size_bytes += event.json.len();
            events.push(event);
        }
        Told::Events(pb::WatchEvents { events })
    }

    fn event(&self, kind: &Kind, given: &Given) -> Option<pb::WatchEvent> {
        let object = given.object()?;
        let json = match self.form {
            Form::Whole => render::json_of(kind, &object),
            Form::Metadata => render::metadata_of(META_V1, &object),
            Form::PodAddresses => pod_addresses::json(&object),
        };
        let r#type = match given.kind() {
            EventKind::Added => pb::watch_event::Type::Added,
            EventKind::Modified => pb::watch_event::Type::Modified,
            EventKind::Deleted => pb::watch_event::Type::Deleted,
        };
        Some(pb::WatchEvent { r#type: r#type as i32, json, resource_version: object.revision })
    }

    async fn tell(&self, told: Told) -> Result<(), Closed> {
        self.out.send(self.watch_id, || told).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_that_waits_is_small() {
        fn size_of_future<F>(
            _: impl Fn(&'static mut Subscription, Box<Opening>, CancellationToken) -> F,
        ) -> usize {
            size_of::<F>()
        }
        let bytes = size_of_future(Subscription::run) + size_of::<Subscription>() + size_of::<Opened>();
        assert!(bytes <= 2048, "{bytes}");
    }
}
