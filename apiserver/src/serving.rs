//! Holds the task-local state of the current request.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::time::Duration;

use balsa_base::client_faults::Tap;
use balsa_wire::archive::Origin;
use http::HeaderValue;
use prost::Message;

use crate::metrics::Subject;
use crate::request::User;
use crate::trace::{OpenSpan, TRACEPARENT};

#[derive(Default)]
struct Serving {
    /// Spent on what others answer for: webhooks, and the wait for the request's turn.
    elsewhere: Cell<Duration>,
    /// None while nothing is traced.
    span: RefCell<Option<OpenSpan>>,
    /// Of a call of gRPC, whose address does not tell it.
    subject: RefCell<Option<Subject>>,
    /// Authentication leaves these two before the request has an answer or an audit event.
    warning: Cell<Option<&'static str>>,
    annotations: RefCell<Vec<(&'static str, String)>>,
    audit_id: RefCell<Option<HeaderValue>>,
    /// The encoded origin of the request's writes.
    origin: RefCell<Option<Vec<u8>>>,
    /// The request's verb, and the chaos faults that may strike it.
    tap: RefCell<Option<Box<(String, Tap)>>>,
}

tokio::task_local! {
    static SERVING: Serving;
}

/// Serves a request: from here on the functions below are about it. Outside of one they do nothing.
pub fn request<F: Future>(serve: F) -> impl Future<Output = F::Output> {
    SERVING.scope(Serving::default(), serve)
}

/// Takes time out of the request's own.
pub fn spent_elsewhere(took: Duration) {
    let _ = SERVING.try_with(|serving| serving.elsewhere.set(serving.elsewhere.get() + took));
}

pub fn time_elsewhere() -> Duration {
    SERVING.try_with(|serving| serving.elsewhere.get()).unwrap_or_default()
}

pub fn is_about(subject: Subject) {
    let _ = SERVING.try_with(|serving| serving.subject.replace(Some(subject)));
}

pub fn subject() -> Option<Subject> {
    SERVING.try_with(|serving| serving.subject.take()).ok().flatten()
}

/// Warns the client about its credential.
pub fn warn(text: &'static str) {
    let _ = SERVING.try_with(|serving| serving.warning.set(Some(text)));
}

pub fn warning() -> Option<&'static str> {
    SERVING.try_with(|serving| serving.warning.get()).ok().flatten()
}

/// Leaves an annotation for the audit event that begins after authentication.
pub fn annotate(key: &'static str, value: String) {
    let _ = SERVING.try_with(|serving| serving.annotations.borrow_mut().push((key, value)));
}

pub fn take_annotations() -> Vec<(&'static str, String)> {
    SERVING.try_with(|serving| serving.annotations.take()).unwrap_or_default()
}

pub fn begin_span(span: OpenSpan) {
    let _ = SERVING.try_with(|serving| serving.span.replace(Some(span)));
}

pub fn end_span() -> Option<OpenSpan> {
    SERVING.try_with(|serving| serving.span.take()).ok().flatten()
}

pub fn is_traced() -> bool {
    SERVING.try_with(|serving| serving.span.borrow().is_some()).unwrap_or_default()
}

/// Tells another server which trace its part belongs to.
pub fn hand_on_trace(headers: &mut http::HeaderMap) {
    let _ = SERVING.try_with(|serving| {
        if let Some(span) = &*serving.span.borrow() {
            headers.insert(TRACEPARENT.clone(), span.context.header());
        }
    });
}

pub(crate) fn set_audit_id(id: &HeaderValue) {
    let _ = SERVING.try_with(|serving| serving.audit_id.replace(Some(id.clone())));
}

pub(crate) fn audit_id() -> String {
    let id = SERVING.try_with(|serving| Some(serving.audit_id.borrow().as_ref()?.to_str().ok()?.to_owned()));
    id.ok().flatten().unwrap_or_default()
}

pub(crate) fn set_origin(origin: Origin) {
    let _ = SERVING.try_with(|serving| serving.origin.replace(Some(origin.encode_to_vec())));
}

/// Outside of a request, the server writes in its own name.
pub(crate) fn encoded_origin() -> Vec<u8> {
    let origin = SERVING.try_with(|serving| serving.origin.borrow().clone()).ok().flatten();
    origin.unwrap_or_else(|| Origin { user: User::apiserver().name, ..Origin::default() }.encode_to_vec())
}

pub(crate) fn set_tap(verb: &str, tap: Tap) {
    let _ = SERVING.try_with(|serving| serving.tap.replace(Some(Box::new((verb.to_owned(), tap)))));
}

/// Returns `None` unless the request has one of these verbs.
pub(crate) fn tap(verbs: &[&str]) -> Option<Tap> {
    let tap = SERVING.try_with(|serving| {
        serving
            .tap
            .borrow()
            .as_deref()
            .filter(|(verb, _)| verbs.contains(&verb.as_str()))
            .map(|(_, tap)| tap.clone())
    });
    tap.ok().flatten()
}
