//! What is told of a request once it is answered: its metrics, and its span.

use std::time::Instant;

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE, HeaderValue};
use http::{HeaderMap, Request, StatusCode};
use http_body::{Body as _, Frame};
use http_body_util::BodyExt;
use prometheus_client::metrics::histogram::Histogram;

use crate::body::{self, Answer};
use crate::metrics::{InFlight, LongRunning, Manner, Outcome, Subject};
use crate::pipeline::Api;
use crate::query::Query;
use crate::request::RequestInfo;
use crate::scrape::Form;
use crate::trace::Served;
use crate::{limits, serving};

/// A request that is being answered.
pub struct Measure<'a> {
    api: &'a Api,
    info: &'a RequestInfo,
    subject: Subject,
    started: Instant,
    _in_flight: InFlight,
    /// Of watches, logs and tunnels.
    long_running: Option<LongRunning>,
}

impl<'a> Measure<'a> {
    pub fn begin<B>(
        api: &'a Api,
        request: &mut Request<B>,
        info: &'a RequestInfo,
        query: &Query,
    ) -> Measure<'a> {
        let content_type = request.headers().get(CONTENT_TYPE).map(HeaderValue::as_bytes);
        let applies = content_type.is_some_and(|value| value.starts_with(b"application/apply-patch"));
        let manner = Manner { dry_run: query.find("dryRun"), applies };
        let registry = api.registry.load();
        let kind = match info.is_resource_request {
            true => registry.kinds.lookup(&info.api_group, &info.api_version, &info.resource),
            false => None,
        };
        let subject = Subject::of(info, kind.map(|kind| &**kind), manner);
        let long_running = subject.lasts().then(|| api.metrics.requests.run_long(&subject));
        if let Some(long_running) = &long_running {
            // A tunnel lasts longer than the answer; it finds it here.
            request.extensions_mut().insert(long_running.clone());
        }
        let in_flight = api.metrics.requests.enter(info);
        Measure { api, info, subject, started: Instant::now(), _in_flight: in_flight, long_running }
    }

    pub fn end(self, answer: Answer, audit_id: &HeaderValue) -> Answer {
        let requests = &self.api.metrics.requests;
        // A call of the other door has said what it is about.
        let subject = serving::subject().unwrap_or(self.subject);
        let code = code_of(&answer);
        let response_bytes = answer.body().size_hint().exact();
        let elsewhere = serving::time_elsewhere();
        let took = self.started.elapsed();
        requests.observe(&subject, &Outcome { code, took, elsewhere, response_bytes });
        if let (Some(tracer), Some(span)) = (&self.api.tracer, serving::end_span()) {
            let audit_id = audit_id.to_str().unwrap_or_default();
            tracer.end(&span, &Served { info: self.info, audit_id, code: code.as_u16() });
        }
        if let Some(long_running) = self.long_running {
            // Held by the body.
            return with_frames(answer, move |_| {
                let _ = &long_running;
            });
        }
        if response_bytes.is_some() {
            return answer;
        }
        let Some(sizes) = requests.sizes(&subject) else { return answer };
        let mut sent = Sent { bytes: 0, sizes };
        with_frames(answer, move |data| sent.add(data))
    }
}

/// Of a response whose size is known at its end.
struct Sent {
    bytes: usize,
    sizes: Histogram,
}

impl Sent {
    fn add(&mut self, data: &Bytes) {
        self.bytes += data.len();
    }
}

impl Drop for Sent {
    fn drop(&mut self) {
        self.sizes.observe(self.bytes as f64);
    }
}

/// Shows all data to `look`, which lives as long as the body.
fn with_frames(answer: Answer, mut look: impl FnMut(&Bytes) + Send + 'static) -> Answer {
    answer.map(|body| {
        let shown = body.map_frame(move |frame: Frame<Bytes>| {
            frame.data_ref().into_iter().for_each(&mut look);
            frame
        });
        shown.boxed_unsync()
    })
}

/// Of an answer of gRPC, what REST would have answered.
fn code_of(answer: &Answer) -> StatusCode {
    let Some(status) = tonic::Status::from_header_map(answer.headers()) else { return answer.status() };
    match status.code() {
        tonic::Code::Ok => StatusCode::OK,
        tonic::Code::InvalidArgument => StatusCode::BAD_REQUEST,
        tonic::Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        tonic::Code::PermissionDenied => StatusCode::FORBIDDEN,
        tonic::Code::NotFound => StatusCode::NOT_FOUND,
        tonic::Code::Unimplemented => StatusCode::METHOD_NOT_ALLOWED,
        tonic::Code::AlreadyExists | tonic::Code::Aborted => StatusCode::CONFLICT,
        tonic::Code::OutOfRange => StatusCode::GONE,
        tonic::Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        tonic::Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        tonic::Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// `/metrics` and `/metrics/slis`.
pub async fn page(api: &Api, path: &str, headers: &HeaderMap) -> Answer {
    let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    // As upstream, plain text comes first: OpenMetrics writes `le="1.0"`, and rules for Prometheus 2 select `le="1"`.
    let needs_open_metrics =
        accepted.contains("application/openmetrics-text") && !accepted.contains("text/plain");
    let form = if needs_open_metrics { Form::OpenMetrics } else { Form::Text };
    if path == "/metrics/slis" {
        return body::respond(StatusCode::OK, form.content_type(), api.metrics.slis_page(form));
    }
    // Without an answer the last known size stands.
    if let Ok(Ok(bytes)) = tokio::time::timeout(limits::ETCD_HEALTH_TIMEOUT, api.store.database_bytes()).await
    {
        api.metrics.set_storage_bytes(bytes);
    }
    // Scrapers list the form that they prefer first.
    if accepted.starts_with("application/vnd.google.protobuf")
        && accepted.contains("encoding=delimited")
        && let Some(page) = api.metrics.protobuf_page()
    {
        let media =
            "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";
        return body::respond(StatusCode::OK, media, page);
    }
    body::respond(StatusCode::OK, form.content_type(), api.metrics.page(form))
}
