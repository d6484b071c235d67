//! The audit events of one request: what is known when it arrives, and what is added while it is served.
//!
//! Events are written when the request reaches a [`Stage`]. The last one follows by itself when nothing works on the request any
//! more, so that streams and tunnels end with it, and requests whose clients went away.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, OnceLock};

use balsa_schema::error::Status;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;

use super::event::{AuthenticationMetadata, Event, ObjectRef, ResponseStatus};
use super::object::{self, Head};
use super::policy::Recording;
use super::sink::{Delivery, Sinks};
use super::{Level, Stage};
use crate::request::{RequestInfo, User};

/// One per request, shared by all that work on it. The default records nothing.
#[derive(Clone, Debug, Default)]
pub struct AuditContext(Option<Arc<Recorded>>);

/// What is known of a request when it arrives.
#[derive(Clone, Debug, Default)]
pub struct Arrival {
    pub audit_id: String,
    /// As the client wrote it.
    pub uri: String,
    pub user_agent: String,
    pub source_ips: Vec<String>,
    pub received: Timestamp,
    /// Who was authenticated; it may act as somebody else.
    pub caller: OnceLock<User>,
}

#[derive(Debug)]
struct Recorded {
    sinks: Arc<Sinks>,
    recording: Recording,
    arrival: Arc<Arrival>,
    verb: String,
    user: Option<User>,
    noted: Mutex<Noted>,
}

/// What is added while the request is served.
#[derive(Debug, Default)]
struct Noted {
    annotations: BTreeMap<String, String>,
    impersonated: Option<User>,
    impersonation_constraint: Option<&'static str>,
    object: Option<ObjectRef>,
    sent: Option<Value>,
    answered: Option<Value>,
    status: Option<ResponseStatus>,
    is_over: bool,
}

impl AuditContext {
    /// Notes that are written nowhere.
    pub fn new(level: Level) -> AuditContext {
        let recording = Recording { level, omitted_stages: Vec::new(), omits_managed_fields: false };
        let recorded = Recorded {
            sinks: Arc::default(),
            recording,
            arrival: Arc::default(),
            verb: String::new(),
            user: None,
            noted: Mutex::default(),
        };
        AuditContext((level > Level::None).then(|| Arc::new(recorded)))
    }

    pub(super) fn begin(
        sinks: Arc<Sinks>,
        recording: Recording,
        user: Option<&User>,
        info: &RequestInfo,
        arrival: Arc<Arrival>,
    ) -> AuditContext {
        let object = info.is_resource_request.then(|| ObjectRef::of(info));
        AuditContext(Some(Arc::new(Recorded {
            sinks,
            recording,
            arrival,
            verb: info.verb.clone(),
            user: user.cloned(),
            noted: Mutex::new(Noted { object, ..Noted::default() }),
        })))
    }

    /// Whether events of the request hold what belongs to this level. Ask before making a value that is costly.
    pub fn records(&self, level: Level) -> bool {
        self.0.as_ref().is_some_and(|recorded| recorded.recording.level >= level)
    }

    /// `key` is qualified, like `authorization.k8s.io/reason`. A second value for the same key is dropped.
    pub fn annotate(&self, key: impl Into<String>, value: impl Into<String>) {
        let Some(recorded) = &self.0 else { return };
        match recorded.noted.lock().annotations.entry(key.into()) {
            Entry::Vacant(entry) => drop(entry.insert(value.into())),
            Entry::Occupied(entry) => {
                if *entry.get() != value.into() {
                    tracing::warn!(key = entry.key(), "an audit annotation has another value already");
                }
            }
        }
    }

    pub fn annotations(&self) -> BTreeMap<String, String> {
        self.0.as_ref().map(|recorded| recorded.noted.lock().annotations.clone()).unwrap_or_default()
    }

    /// Whom the caller acts as.
    pub fn impersonates(&self, user: &User) {
        self.impersonates_under(user, None);
    }

    /// `constraint` is the verb of the mode of constrained impersonation that allowed it.
    pub(crate) fn impersonates_under(&self, user: &User, constraint: Option<&'static str>) {
        if let Some(recorded) = &self.0 {
            let mut noted = recorded.noted.lock();
            (noted.impersonated, noted.impersonation_constraint) = (Some(user.clone()), constraint);
        }
    }

    /// The body of a request: an object, or options.
    pub fn sends(&self, body: &[u8], content_type: &str) {
        let Some(recorded) = &self.0 else { return };
        let (head, body) = if recorded.recording.level >= Level::Request {
            let body = object::decode(body, content_type);
            (body.as_ref().map(Head::of), body)
        } else {
            (object::decode_head(body, content_type), None)
        };
        let mut noted = recorded.noted.lock();
        if let (Some(object), Some(head)) = (&mut noted.object, head) {
            object.complete(head);
        }
        noted.sent = body.map(|body| recorded.trimmed(body));
    }

    /// A patch, which has no name of its own.
    pub fn sends_patch(&self, patch: &[u8], content_type: &str) {
        if self.records(Level::Request)
            && let Some(recorded) = &self.0
        {
            recorded.noted.lock().sent = object::decode(patch, content_type);
        }
    }

    /// An answer of which only the code is known.
    pub fn answers_code(&self, code: u16) {
        if let Some(recorded) = &self.0 {
            recorded.noted.lock().status.get_or_insert_with(ResponseStatus::default).code = code;
        }
    }

    pub fn answers_status(&self, status: &Status) {
        if let Some(recorded) = &self.0 {
            recorded.noted.lock().status = Some(ResponseStatus::from(status));
        }
    }

    /// The object in the answer.
    pub fn answers(&self, object: &[u8], content_type: &str) {
        if self.records(Level::RequestResponse)
            && let Some(recorded) = &self.0
        {
            let object = object::decode(object, content_type);
            recorded.noted.lock().answered = object.map(|object| recorded.trimmed(object));
        }
    }

    /// Writes the event of a stage. False: it was to be written before anything else happens, and could not be.
    pub async fn reach(&self, stage: Stage) -> bool {
        self.write(stage, false).await
    }

    /// The same, and nothing follows.
    pub async fn reach_last(&self, stage: Stage) {
        self.write(stage, true).await;
    }

    async fn write(&self, stage: Stage, is_last: bool) -> bool {
        let Some(recorded) = &self.0 else { return true };
        let deliveries = recorded.write(stage, is_last);
        let mut is_written = true;
        for delivery in deliveries {
            is_written &= delivery.wait().await;
        }
        is_written
    }
}

impl Recorded {
    fn trimmed(&self, mut object: Value) -> Value {
        if self.recording.omits_managed_fields {
            object::remove_managed_fields(&mut object);
        }
        object
    }

    fn write(&self, stage: Stage, is_last: bool) -> Vec<Delivery> {
        let mut noted = self.noted.lock();
        if noted.is_over {
            return Vec::new();
        }
        noted.is_over = is_last || matches!(stage, Stage::ResponseComplete | Stage::Panic);
        if self.recording.omitted_stages.contains(&stage) {
            return Vec::new();
        }
        let event = Event {
            level: self.recording.level,
            audit_id: &self.arrival.audit_id,
            stage,
            request_uri: &self.arrival.uri,
            verb: &self.verb,
            user: self.user.as_ref(),
            impersonated_user: noted.impersonated.as_ref(),
            authentication_metadata: noted
                .impersonation_constraint
                .map(|impersonation_constraint| AuthenticationMetadata { impersonation_constraint }),
            source_ips: &self.arrival.source_ips,
            user_agent: &self.arrival.user_agent,
            object_ref: noted.object.as_ref(),
            response_status: noted.status.as_ref(),
            request_object: noted.sent.as_ref(),
            response_object: noted.answered.as_ref(),
            request_received_timestamp: self.arrival.received,
            stage_timestamp: match stage {
                Stage::RequestReceived => self.arrival.received,
                _ => Timestamp::now(),
            },
            annotations: &noted.annotations,
        };
        self.sinks.offer(&event)
    }
}

impl Drop for Recorded {
    fn drop(&mut self) {
        let noted = self.noted.get_mut();
        if noted.is_over {
            return;
        }
        let stage = if std::thread::panicking() {
            noted.status = Some(ResponseStatus::panicked());
            Stage::Panic
        } else {
            noted.status.get_or_insert_with(ResponseStatus::closed_early);
            Stage::ResponseComplete
        };
        // Nobody waits for it: the answer is on its way, or has no reader.
        self.write(stage, true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_value_of_an_annotation_stays() {
        let audit = AuditContext::new(Level::Metadata);
        assert!(audit.records(Level::Metadata) && !audit.records(Level::Request));
        audit.clone().annotate("a/b", "one");
        audit.annotate("a/b", "two");
        assert_eq!(audit.annotations(), BTreeMap::from([("a/b".into(), "one".into())]));
        let off = AuditContext::default();
        off.annotate("a/b", "one");
        assert!(!off.records(Level::Metadata) && off.annotations().is_empty());
    }
}
