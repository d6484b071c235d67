//! One watch stream: many subscriptions, one bounded way out.
//!
//! Contract, per subscription: after `resource_version` every event of the selection once, in order; with
//! `resource_version` 0 first the present objects as ADDED and `synced`. `progress` promises that all up to its
//! revision has been sent. `compacted` ends the subscription: its history is gone, the client must start at 0.
//! Back-pressure: a full queue makes subscriptions wait; one that lags out of the window gets `compacted`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use balsa_proto::resources as pb;
use balsa_proto::resources::watch_request::Request as Asked;
use balsa_proto::resources::watch_response::Response as Told;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tracing::Instrument;

use super::call::Call;
use super::{Door, Selectors, placed, pod_addresses, selected, to_status};
use crate::cache::EventKind;
use crate::error::ApiError;
use crate::flowcontrol::Listing;
use crate::http::front::{log_error, watch_span};
use crate::http::negotiate::META_V1;
use crate::http::render;
use crate::limits;
use crate::metrics::{Manner, Sent, Subject};
use crate::pipeline::{SharedApi, Target};
use crate::request::User;
use crate::verbs::select::Selection;
use crate::verbs::watch::{Given, Start, Watcher, watch as open};

type Out = mpsc::Sender<Result<pb::WatchResponse, Status>>;

pub struct Session {
    door: Door,
    caller: Call,
    out: Out,
    answers: Option<mpsc::Receiver<Result<pb::WatchResponse, Status>>>,
    subscriptions: HashMap<u64, CancellationToken>,
    /// The store's revision at the last progress request; told to every subscription.
    progress: watch::Sender<u64>,
    shutdown: CancellationToken,
}

impl Session {
    pub fn new(api: SharedApi, caller: Call, shutdown: CancellationToken) -> Session {
        let (out, answers) = mpsc::channel(limits::GRPC_WATCH_QUEUE);
        Session {
            door: Door { api, shutdown: shutdown.clone() },
            caller,
            out,
            answers: Some(answers),
            subscriptions: HashMap::new(),
            progress: watch::channel(0).0,
            shutdown,
        }
    }

    /// The answers; the session's own task reads the requests.
    pub fn run(
        mut self,
        requests: impl Stream<Item = Result<pb::WatchRequest, Status>> + Send + Unpin + 'static,
    ) -> impl Stream<Item = Result<pb::WatchResponse, Status>> + Send {
        let answers = self.answers.take().expect("made by `new`, taken only here");
        tokio::spawn(self.read(requests).in_current_span());
        ReceiverStream::new(answers)
    }

    async fn read(mut self, mut requests: impl Stream<Item = Result<pb::WatchRequest, Status>> + Unpin) {
        // As over REST. The client goes on with a new stream, and what it may see is then looked at again.
        let mut end = std::pin::pin!(tokio::time::sleep(self.door.api.timing.watch_lifetime()));
        loop {
            let message = tokio::select! {
                message = requests.next() => message,
                () = &mut end => break,
                () = self.out.closed() => break,
                () = self.shutdown.cancelled() => {
                    let status = Status::unavailable("the API server is shutting down");
                    let _ = self.out.send(Err(status)).await;
                    break;
                }
            };
            match message {
                Some(Ok(message)) => self.take(message).await,
                None | Some(Err(_)) => break,
            }
        }
        self.subscriptions.values().for_each(CancellationToken::cancel);
    }

    async fn take(&mut self, message: pb::WatchRequest) {
        match message.request {
            Some(Asked::Create(create)) => self.create(create).await,
            Some(Asked::Cancel(cancel)) => self.cancel(cancel.watch_id).await,
            Some(Asked::Progress(_)) => self.report_progress(),
            None => {}
        }
    }

    async fn create(&mut self, create: pb::WatchCreate) {
        let watch_id = create.watch_id;
        self.subscriptions.retain(|_, token| !token.is_cancelled());
        if self.subscriptions.contains_key(&watch_id) {
            let error = ApiError::bad_request(format!("watch {watch_id} is open already"));
            return end(&self.out, watch_id, &error).await;
        }
        if self.subscriptions.len() >= limits::SUBSCRIPTIONS_PER_STREAM {
            let error = ApiError::too_many_requests("too many watches on one stream", 1);
            return end(&self.out, watch_id, &error).await;
        }
        let token = CancellationToken::new();
        self.subscriptions.insert(watch_id, token.clone());
        let (door, call, out) = (self.door.clone(), self.caller.next(), self.out.clone());
        let progress = self.progress.subscribe();
        // Authorization may take its time, and must not keep the other watches of the stream.
        let watching = async move {
            let selected = tokio::select! {
                selected = selected(&door, &call, "watch", create.target.clone(), selectors(&create)) => selected,
                () = token.cancelled() => return,
            };
            let target = match selected {
                Ok(target) => target,
                Err(error) => {
                    token.cancel();
                    call.ends(0, Err(&error)).await;
                    return end(&out, watch_id, &error).await;
                }
            };
            let sent = door.api.metrics.watches.begin(&target.kind, &target.namespace, &target.name);
            let subscription = Subscription {
                api: door.api,
                began: Instant::now(),
                sent,
                user: call.user.clone(),
                watch_id,
                target,
                form: Form::of(&create),
                out,
                progress,
            };
            // Its events end with it.
            let _audit = call.starts().await;
            tokio::select! {
                () = subscription.run(create) => {}
                () = token.cancelled() => {}
            }
            token.cancel();
        };
        tokio::spawn(watching.instrument(watch_span()));
    }

    async fn cancel(&mut self, watch_id: u64) {
        if let Some(token) = self.subscriptions.remove(&watch_id) {
            token.cancel();
            let _ = self.out.send(Ok(told(watch_id, Told::Ended(pb::WatchEnd::default())))).await;
        }
    }

    /// Reads the store's revision, waits until the cache has it, then has every subscription report it.
    fn report_progress(&self) {
        let (api, progress) = (self.door.api.clone(), self.progress.clone());
        tokio::spawn(async move {
            let Ok(revision) = api.store.current_revision().await else { return };
            if api.cache.wait_for(revision).await.is_ok() {
                progress.send_replace(revision);
            }
        });
    }
}

struct Subscription {
    api: SharedApi,
    began: Instant,
    sent: Sent,
    user: User,
    watch_id: u64,
    target: Target,
    form: Form,
    out: Out,
    progress: watch::Receiver<u64>,
}

/// The part of each object that is sent.
#[derive(Clone, Copy)]
enum Form {
    Whole,
    Metadata,
    PodAddresses,
}

impl Form {
    fn of(create: &pb::WatchCreate) -> Form {
        match create.projection() {
            // The caller may see no more, whichever projection it asks for.
            _ if create.target.as_ref().is_some_and(pod_addresses::is_meant) => Form::PodAddresses,
            pb::Projection::Metadata => Form::Metadata,
            pb::Projection::Full => Form::Whole,
        }
    }
}

fn selectors(create: &pb::WatchCreate) -> Selectors<'_> {
    Selectors { field: &create.field_selector, label: &create.label_selector }
}

impl Subscription {
    async fn run(mut self, create: pb::WatchCreate) {
        let subject = Subject::of(&self.target.info("watch"), Some(&self.target.kind), Manner::default());
        let _open = self.api.metrics.requests.run_long(&subject);
        let opened = self.open(&create).await;
        let code = opened.as_ref().map_or_else(ApiError::code, |_| 200);
        self.api.metrics.requests.count(&subject, code);
        let mut watcher = match opened {
            Ok(watcher) => watcher,
            Err(error) if error.code() == 410 => return self.tell_compacted().await,
            Err(error) => return end(&self.out, self.watch_id, &error).await,
        };
        loop {
            let reports = tokio::select! {
                () = watcher.ready() => None,
                changed = self.progress.changed() => match changed {
                    Ok(()) => Some(*self.progress.borrow_and_update()),
                    Err(_) => return,
                },
            };
            if self.drain(&mut watcher).await.is_err() {
                return;
            }
            if let Some(revision) = reports {
                let mark = pb::WatchMark { resource_version: watcher.bookmark(revision) };
                if self.tell(Told::Progress(mark)).await.is_err() {
                    return;
                }
            }
        }
    }

    async fn open(&self, create: &pb::WatchCreate) -> Result<Watcher, ApiError> {
        let selection = Selection::parse(&self.target, &create.label_selector, &create.field_selector)?;
        let start = match create.resource_version {
            0 => Start::State { at_least: None, marks_end: true },
            revision => Start::After(revision),
        };
        let sends_state = matches!(start, Start::State { .. });
        let listing = Listing { has_selector: !selection.takes_all(), sends_state, ..Listing::default() };
        let place = placed(&self.api, &self.user, "watch", &self.target, listing).await?;
        open(&self.api, &self.target, selection, start, Arc::new(place)).await
    }

    /// Sends all that is there; Err: the subscription is over.
    async fn drain(&self, watcher: &mut Watcher) -> Result<(), ()> {
        let mut given = Vec::new();
        loop {
            let Ok(more) = watcher.take(&mut given) else {
                self.tell_compacted().await;
                return Err(());
            };
            if let Err(error) = watcher.convert(&self.api.cache, &self.target.kind, &mut given).await {
                end(&self.out, self.watch_id, &error).await;
                return Err(());
            }
            let mut synced = None;
            let mut events = Vec::with_capacity(given.len());
            for one in given.drain(..) {
                match &one {
                    Given::InitialEnd(revision) => synced = Some(*revision),
                    Given::Initial(_) | Given::Event(..) | Given::Converted(..) => {
                        events.extend(self.event(&one))
                    }
                }
            }
            events.iter().for_each(|event| self.sent.event(event.json.len()));
            if !events.is_empty() {
                self.tell(Told::Events(pb::WatchEvents { events })).await?;
            }
            if let Some(resource_version) = synced {
                self.sent.state(self.began.elapsed());
                self.tell(Told::Synced(pb::WatchMark { resource_version })).await?;
            }
            if !more {
                return Ok(());
            }
        }
    }

    fn event(&self, given: &Given) -> Option<pb::WatchEvent> {
        let kind = given.kind();
        let object = given.object()?;
        let json = match (self.form, given) {
            (Form::Whole, Given::Event(kind, event)) if self.is_plain() && *kind == event.kind => {
                event.json_object()
            }
            (Form::Whole, _) => render::object_json(&self.target.kind, &object),
            (Form::Metadata, _) => render::metadata_json(META_V1, &object),
            (Form::PodAddresses, _) => pod_addresses::json(&object),
        };
        let r#type = match kind {
            EventKind::Added => pb::watch_event::Type::Added,
            EventKind::Modified => pb::watch_event::Type::Modified,
            EventKind::Deleted => pb::watch_event::Type::Deleted,
        };
        Some(pb::WatchEvent { r#type: r#type as i32, json, resource_version: object.revision })
    }

    fn is_plain(&self) -> bool {
        self.target.kind.is_working_form()
    }

    async fn tell(&self, what: Told) -> Result<(), ()> {
        self.out.send(Ok(told(self.watch_id, what))).await.map_err(drop)
    }

    async fn tell_compacted(&self) {
        let mark = pb::WatchMark { resource_version: self.api.cache.revision() };
        let _ = self.tell(Told::Compacted(mark)).await;
    }
}

fn told(watch_id: u64, response: Told) -> pb::WatchResponse {
    pb::WatchResponse { watch_id, response: Some(response) }
}

async fn end(out: &Out, watch_id: u64, error: &ApiError) {
    log_error(error.code(), &error.to_string());
    tracing::debug!(watch_id, status = %to_status(error), "subscription refused");
    let status = Bytes::from(error.status().to_json());
    let _ = out.send(Ok(told(watch_id, Told::Ended(pb::WatchEnd { status })))).await;
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use tokio::time::Instant;

    use super::*;
    use crate::audit::Auditor;
    use crate::cache::Cache;
    use crate::storage::Store;
    use crate::{Args, kinds};

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    /// Whoever loses a right, or the whole account, keeps no watch for good.
    #[tokio::test(start_paused = true)]
    async fn a_stream_ends_so_that_its_user_is_looked_at_again() {
        let directory = tempfile::tempdir().expect("a directory");
        // Nothing is asked of it.
        let store =
            std::net::TcpListener::bind("127.0.0.1:0").expect("a port").local_addr().expect("its address");
        let words = [
            "apiserver".to_owned(),
            format!("--etcd-servers=http://{store}"),
            "--bind-address=127.0.0.1".to_owned(),
            format!("--cert-dir={}", directory.path().display()),
        ];
        let config = Cli::parse_from(words).args.into_config().expect("a configuration");
        let store = Store::connect(&config.etcd).expect("an address");
        let (api, _) =
            crate::run::api(config, Auditor::default(), store, Cache::new(kinds::all())).expect("a server");
        let mut request = tonic::Request::new(());
        request.extensions_mut().insert(User::anonymous());
        let caller = Call::of(&request).expect("a caller");
        let session = Session::new(api, caller, CancellationToken::new());
        let begun = Instant::now();
        let mut answers = Box::pin(session.run(futures::stream::pending()));
        assert!(answers.next().await.is_none());
        let lasted = begun.elapsed();
        assert!(lasted >= limits::WATCH_MIN_TIMEOUT && lasted <= 2 * limits::WATCH_MIN_TIMEOUT, "{lasted:?}");
    }
}
