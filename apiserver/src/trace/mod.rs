//! Sends a span for each sampled request to an OpenTelemetry collector.
//!
//! As in stock servers, administrators and monitoring may continue a trace of their own, sampled as they say. What others send is
//! only linked: nobody else decides what is recorded. What a request asks of the store, of webhooks and of kubelets carries its
//! context ([`crate::serving`]).

mod config;
mod context;
mod exporter;
mod otlp;

use std::time::{SystemTime, UNIX_EPOCH};

use http::{Method, Request};
use parking_lot::Mutex;
use tokio::sync::mpsc;

pub use config::{TracingArgs, TracingConfig};
pub use context::{TRACEPARENT, TraceContext};
pub use exporter::Exporter;
use otlp::{KeyValue, Link, Span, Status};

use crate::egress::{Egress, Network};
use crate::request::{GROUP_MASTERS, RequestInfo, User};

const GROUP_MONITORING: &str = "system:monitoring";

pub struct Tracer {
    spans: mpsc::Sender<Span>,
    /// For the task that runs it.
    exporter: Mutex<Option<Exporter>>,
    samples_per_million: u32,
}

/// The span of a request that is being served.
pub struct OpenSpan {
    pub context: TraceContext,
    parent: Option<TraceContext>,
    link: Option<TraceContext>,
    started: SystemTime,
    method: Method,
    /// Path and query.
    target: String,
}

/// What is known at the end.
pub struct Served<'a> {
    pub info: &'a RequestInfo,
    pub audit_id: &'a str,
    pub code: u16,
}

impl Tracer {
    /// Until its exporter runs, spans wait.
    pub(crate) fn of(config: TracingConfig, egress: &Egress) -> Tracer {
        let (spans, queue) = mpsc::channel(exporter::QUEUE);
        let exporter =
            Mutex::new(Some(Exporter::new(queue, config.collector, egress.dialer(Network::ControlPlane))));
        Tracer { spans, exporter, samples_per_million: config.samples_per_million }
    }

    /// None for a second one.
    pub fn exporter(&self) -> Option<Exporter> {
        self.exporter.lock().take()
    }

    /// Begins the span of a request whose user is known.
    pub fn begin<B>(&self, request: &Request<B>, user: &User, started: SystemTime) -> OpenSpan {
        let sent = TraceContext::of(request.headers());
        let is_trusted = user.in_group(GROUP_MASTERS) || user.in_group(GROUP_MONITORING);
        let (parent, link) = if is_trusted { (sent, None) } else { (None, sent) };
        let trace_id = parent.map_or_else(|| rand::random_range(1..u128::MAX), |parent| parent.trace_id);
        let is_sampled = parent.map_or_else(|| self.samples(trace_id), |parent| parent.is_sampled);
        let context = TraceContext { trace_id, span_id: rand::random_range(1..u64::MAX), is_sampled };
        OpenSpan {
            context,
            parent,
            link,
            started,
            method: request.method().clone(),
            target: request.uri().path_and_query().map(ToString::to_string).unwrap_or_default(),
        }
    }

    /// By the trace's id, so that all servers agree on a trace.
    fn samples(&self, trace_id: u128) -> bool {
        let share = (trace_id as u64) >> 1;
        u128::from(share) * 1_000_000 < u128::from(self.samples_per_million) << 63
    }

    /// Gives the span to the exporter, if it is sampled and there is room.
    pub fn end(&self, span: &OpenSpan, served: &Served<'_>) {
        if span.context.is_sampled
            && let Ok(room) = self.spans.try_reserve()
        {
            room.send(span.message(served));
        }
    }
}

impl OpenSpan {
    fn message(&self, served: &Served<'_>) -> Span {
        let attributes = vec![
            KeyValue::text("http.method", self.method.as_str()),
            KeyValue::text("http.target", self.target.clone()),
            KeyValue::text("audit-id", served.audit_id),
            KeyValue::number("http.status_code", served.code.into()),
        ];
        let nanos = |time: SystemTime| {
            time.duration_since(UNIX_EPOCH)
                .map_or(0, |since| u64::try_from(since.as_nanos()).unwrap_or_default())
        };
        let link = |context: TraceContext| Link {
            trace_id: context.trace_id.to_be_bytes().to_vec(),
            span_id: context.span_id.to_be_bytes().to_vec(),
        };
        Span {
            trace_id: self.context.trace_id.to_be_bytes().to_vec(),
            span_id: self.context.span_id.to_be_bytes().to_vec(),
            parent_span_id: self.parent.map_or_else(Vec::new, |parent| parent.span_id.to_be_bytes().to_vec()),
            name: name(self.method.as_str(), served.info),
            kind: otlp::SERVER,
            start_time_unix_nano: nanos(self.started),
            end_time_unix_nano: nanos(SystemTime::now()),
            attributes,
            links: self.link.map(link).into_iter().collect(),
            status: (served.code >= 500).then_some(Status { code: otlp::ERROR }),
        }
    }
}

/// The same for all objects of a resource, as in stock servers.
fn name(method: &str, info: &RequestInfo) -> String {
    if !info.is_resource_request {
        return method.to_owned();
    }
    let parts = [
        info.api_prefix.as_str(),
        &info.api_group,
        &info.api_version,
        if info.namespace.is_empty() { "" } else { "namespaces/{:namespace}" },
        &info.resource,
        if info.name.is_empty() { "" } else { "{:name}" },
        &info.subresource,
    ];
    let path = parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/");
    format!("{method} /{path}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const THEIRS: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    fn tracer(samples_per_million: u32) -> (Tracer, mpsc::Receiver<Span>) {
        let (spans, queue) = mpsc::channel(1);
        (Tracer { spans, exporter: Mutex::default(), samples_per_million }, queue)
    }

    fn begin(tracer: &Tracer, group: &str) -> OpenSpan {
        let request = Request::get("/api/v1/namespaces/a/pods/b/log").header(&TRACEPARENT, THEIRS).body(());
        let user = User { groups: vec![group.to_owned()], ..User::default() };
        tracer.begin(&request.expect("a request"), &user, SystemTime::now())
    }

    fn served(info: &RequestInfo, code: u16) -> Served<'_> {
        Served { info, audit_id: "a", code }
    }

    #[test]
    fn only_administrators_decide_what_is_traced() {
        let (tracer, mut queue) = tracer(0);
        let info = RequestInfo::parse("GET", "/api/v1/namespaces/a/pods/b/log", "");
        tracer.end(&begin(&tracer, GROUP_MASTERS), &served(&info, 500));
        let sent = queue.try_recv().expect("the client wants it recorded");
        assert_eq!(sent.name, "GET /api/v1/namespaces/{:namespace}/pods/{:name}/log");
        assert_eq!(sent.parent_span_id, 0xb7ad_6b71_6920_3331_u64.to_be_bytes());
        assert!(sent.links.is_empty() && sent.status.is_some());

        let span = begin(&tracer, "system:authenticated");
        assert_ne!(span.context.trace_id, 0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c);
        tracer.end(&span, &served(&info, 200));
        assert!(queue.try_recv().is_err(), "no sample was asked for");
    }

    #[test]
    fn as_many_are_sampled_as_was_asked_for() {
        for (rate, expect) in [(0, 0..=0), (1_000_000, 1000..=1000), (500_000, 400..=600)] {
            let (tracer, _queue) = tracer(rate);
            let sampled = (0..1000).filter(|_| begin(&tracer, "a").context.is_sampled).count();
            assert!(expect.contains(&sampled), "{rate}: {sampled}");
        }
    }

    /// A collector that is gone costs no memory and no time.
    #[test]
    fn spans_without_room_are_left_out() {
        let (tracer, mut queue) = tracer(1_000_000);
        let info = RequestInfo::parse("GET", "/version", "");
        (0..3).for_each(|_| tracer.end(&begin(&tracer, "a"), &served(&info, 200)));
        assert!(queue.try_recv().is_ok() && queue.try_recv().is_err());
    }
}
