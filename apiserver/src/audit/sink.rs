//! The way of events to a backend: written down, cut to size, and queued for the task that delivers them.
//!
//! Guaranteed: a queue holds no more events than its flag says and no more bytes than [`limits::AUDIT_QUEUE_BYTES`]; what does not
//! fit is dropped and counted. The second half of a queue is divided among identities, so that a flood of one cannot make the events
//! of the others be dropped. Only the mode `blocking-strict` holds a request up for as long as its backend fails: `blocking` stops
//! waiting for a backend that does not answer, until it does again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use balsa_schema::error::ApiError;
use prometheus_client::metrics::counter::Counter;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::Level;
use super::event::Event;
use super::metrics::AuditMetrics;
use crate::limits;
use crate::request::User;
use crate::sharing::{Budget, Consumer, Share};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Requests never wait.
    Batch,
    /// Requests wait until their events are written, and go on if that fails.
    Blocking,
    /// As `Blocking`, but a request whose first event cannot be written is refused.
    BlockingStrict,
}

/// How a backend wants its events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    JsonLine,
    LegacyLine,
    /// Of an `EventList`.
    Item,
}

/// All backends of a server.
#[derive(Debug, Default)]
pub struct Sinks {
    pub sinks: Vec<Sink>,
    pub metrics: AuditMetrics,
}

#[derive(Debug)]
pub struct Sink {
    pub mode: Mode,
    pub form: Form,
    /// Events above this size go without the objects in them, or not at all.
    pub most_event_bytes: Option<usize>,
    pub queue: mpsc::Sender<Queued>,
    pub room: Arc<Semaphore>,
    /// Charged for the events that arrive while the queue is more than half full.
    pub(super) second_half: Budget,
    pub backend: Arc<BackendState>,
}

/// What requests see of a backend.
#[derive(Debug, Default)]
pub struct BackendState {
    /// It did not answer in time; it has not delivered anything since.
    pub is_stuck: AtomicBool,
    /// Events that were not delivered.
    pub lost: Counter,
}

/// An event on its way to a backend.
pub struct Queued {
    pub text: Vec<u8>,
    /// Told whether it was delivered.
    pub delivered: Option<oneshot::Sender<bool>>,
    _room: OwnedSemaphorePermit,
    _share: Option<Share>,
}

/// What a request waits for.
pub enum Delivery {
    Settled(bool),
    Awaited { delivered: oneshot::Receiver<bool>, backend: Arc<BackendState>, is_strict: bool },
}

impl Sinks {
    pub fn offer(&self, event: &Event<'_>) -> Vec<Delivery> {
        self.metrics.events.inc();
        self.sinks.iter().map(|sink| sink.offer(event)).collect()
    }
}

impl Sink {
    fn offer(&self, event: &Event<'_>) -> Delivery {
        let is_strict = self.mode == Mode::BlockingStrict;
        let waits =
            is_strict || (self.mode == Mode::Blocking && !self.backend.is_stuck.load(Ordering::Relaxed));
        let (sender, delivered) = oneshot::channel();
        if self.enqueue(event, waits.then_some(sender)).is_none() {
            self.backend.lost.inc();
            return Delivery::Settled(!is_strict);
        }
        if !waits {
            return Delivery::Settled(true);
        }
        Delivery::Awaited { delivered, backend: self.backend.clone(), is_strict }
    }

    /// None: there is no room for it.
    fn enqueue(&self, event: &Event<'_>, delivered: Option<oneshot::Sender<bool>>) -> Option<()> {
        let text = self.written(event)?;
        let bytes = u32::try_from(text.len()).ok()?;
        let share = self.charge(event, text.len()).ok()?;
        let room = self.room.clone().try_acquire_many_owned(bytes).ok()?;
        self.queue.try_send(Queued { text, delivered, _room: room, _share: share }).ok()
    }

    /// A small event is charged the bytes that its place in the queue stands for.
    fn charge(&self, event: &Event<'_>, bytes: usize) -> Result<Option<Share>, ApiError> {
        let places = self.queue.max_capacity();
        if self.queue.capacity() > places / 2 && self.room.available_permits() > limits::AUDIT_QUEUE_BYTES / 2
        {
            return Ok(None);
        }
        let place_bytes = (limits::AUDIT_QUEUE_BYTES / places).min(limits::AUDIT_QUEUE_PLACE_BYTES);
        let consumer = Consumer::of(event.user.unwrap_or(&User::anonymous()));
        self.second_half.take(consumer, bytes.max(place_bytes)).map(Some)
    }

    /// None: it is too large, even without the objects in it.
    fn written(&self, event: &Event<'_>) -> Option<Vec<u8>> {
        let write = |event: &Event<'_>| match self.form {
            Form::JsonLine => event.json_line(),
            Form::LegacyLine => event.legacy_line(),
            Form::Item => event.item(),
        };
        let text = write(event);
        let most = self.most_event_bytes.unwrap_or(limits::AUDIT_EVENT_BYTES);
        if text.len() <= most {
            return Some(text);
        }
        if event.level < Level::Request {
            return None;
        }
        let mut annotations = event.annotations.clone();
        annotations.insert("audit.k8s.io/truncated".into(), "true".into());
        let text = write(&Event {
            request_object: None,
            response_object: None,
            annotations: &annotations,
            ..event.clone()
        });
        (text.len() <= most).then_some(text)
    }
}

impl Delivery {
    /// False: the request must not go on.
    pub async fn wait(self) -> bool {
        let (delivered, backend, is_strict) = match self {
            Delivery::Settled(outcome) => return outcome,
            Delivery::Awaited { delivered, backend, is_strict } => (delivered, backend, is_strict),
        };
        if is_strict {
            let delivered = tokio::time::timeout(limits::REQUEST_TIMEOUT, delivered).await;
            return matches!(delivered, Ok(Ok(true)));
        }
        if tokio::time::timeout(limits::AUDIT_PATIENCE, delivered).await.is_err() {
            backend.is_stuck.store(true, Ordering::Relaxed);
            tracing::warn!("an audit backend does not answer: requests no longer wait for it");
        }
        true
    }
}
