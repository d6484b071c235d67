//! Describes requests and their failures in the log.

use tracing::Span;
use tracing::field::Empty;

use crate::http::access::STARTING;
use crate::request::RequestInfo;

/// Of one watch of many on a stream, within the span of the stream's request.
pub(crate) fn watch_span() -> Span {
    tracing::error_span!(
        "watch",
        verb = Empty,
        resource = Empty,
        subresource = Empty,
        namespace = Empty,
        name = Empty
    )
}

/// Writes into the span of a request what it is about.
pub(crate) fn describe(span: &Span, info: &RequestInfo) {
    let path = if info.is_resource_request { "" } else { &info.path };
    let fields: [(&str, &str); 6] = [
        ("verb", &info.verb),
        ("path", path),
        ("resource", &info.resource),
        ("subresource", &info.subresource),
        ("namespace", &info.namespace),
        ("name", &info.name),
    ];
    for (field, value) in fields.into_iter().filter(|(_, value)| !value.is_empty()) {
        span.record(field, value);
    }
}

/// Where the server is to blame.
pub(crate) fn log_error(code: u16, cause: &str) {
    match code {
        500 => tracing::error!(code, cause, "a request failed"),
        // Every start has such answers, and clients retry them.
        503 if cause == STARTING => {}
        501.. => tracing::warn!(code, cause, "a request failed"),
        _ => {}
    }
}
