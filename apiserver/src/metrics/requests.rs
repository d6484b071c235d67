//! `apiserver_request_*` and what else tells of requests.
//!
//! Every label comes from the tables of this server, never from the words of a request, which anyone can invent, also without
//! being let in: the number of series is bounded by verbs, resources and codes. Each request looks up its series once.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_kinds::kinds::Kind;
use http::StatusCode;
use parking_lot::RwLock;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use smol_str::SmolStr;

use super::Buckets;
use super::peak::{InFlight, Peaks};
use crate::request::{RequestInfo, is_reading};

/// What a request is about, as all of its metrics say.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Subject {
    verb: &'static str,
    dry_run: &'static str,
    group: SmolStr,
    version: SmolStr,
    resource: SmolStr,
    subresource: &'static str,
    scope: &'static str,
}

/// What a request says besides its address.
#[derive(Clone, Copy, Default)]
pub struct Manner<'a> {
    /// Of the query.
    pub dry_run: Option<&'a str>,
    /// Server-side apply.
    pub applies: bool,
}

/// Plain paths that have series of their own.
const PATHS: [&str; 8] =
    ["/api", "/apis", "/healthz", "/livez", "/metrics", "/openapi/v2", "/readyz", "/version"];

impl Subject {
    /// `kind` is that of a request for a resource, if there is such a one.
    pub fn of(info: &RequestInfo, kind: Option<&Kind>, manner: Manner<'_>) -> Subject {
        let subresource = kind.and_then(|kind| kind.subresource(&info.subresource)).map(|found| found.name);
        let path = PATHS.iter().copied().find(|path| !info.is_resource_request && *path == info.path);
        let scope = match info {
            RequestInfo { is_resource_request: false, .. } => "",
            _ if !info.name.is_empty() || info.verb == "create" => "resource",
            _ if !info.namespace.is_empty() => "namespace",
            _ => "cluster",
        };
        let word = |word: fn(&Kind) -> &SmolStr| kind.map(word).cloned().unwrap_or_default();
        Subject {
            verb: verb(info, scope, manner.applies),
            dry_run: match manner.dry_run {
                None | Some("") => "",
                Some("All") => "All",
                Some(_) => "invalid",
            },
            group: word(|kind| &kind.group),
            version: word(|kind| &kind.version),
            resource: word(|kind| &kind.plural),
            subresource: subresource.or(path).unwrap_or_default(),
            scope,
        }
    }
}

impl Subject {
    /// Beyond its answer: watches, logs and tunnels.
    pub fn lasts(&self) -> bool {
        matches!(self.verb, "WATCH" | "CONNECT")
    }
}

/// Dashboards and rules know these words, which are mostly those of HTTP.
fn verb(info: &RequestInfo, scope: &str, applies: bool) -> &'static str {
    if info.is_resource_request && crate::request::is_connect(&info.subresource) {
        return "CONNECT";
    }
    match info.verb.as_str() {
        "watch" => "WATCH",
        "get" | "list" | "head" if matches!(scope, "resource" | "") => "GET",
        "get" | "list" => "LIST",
        // Alerts take every POST for a write that should end within a second, but Balsa's own routes poll and wait.
        "post" if info.path.starts_with("/balsa/") => "other",
        "create" | "post" => "POST",
        "update" | "put" => "PUT",
        "patch" if applies => "APPLY",
        "patch" => "PATCH",
        "delete" | "deletecollection" => "DELETE",
        _ => "other",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    verb: &'static str,
    dry_run: &'static str,
    group: String,
    version: String,
    resource: String,
    subresource: &'static str,
    scope: &'static str,
    component: &'static str,
}

/// Of metrics that leave dry runs out.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RealLabels {
    verb: &'static str,
    group: String,
    version: String,
    resource: String,
    subresource: &'static str,
    scope: &'static str,
    component: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CodeLabels {
    #[prometheus(flatten)]
    subject: Labels,
    code: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct TerminationLabels {
    #[prometheus(flatten)]
    subject: RealLabels,
    code: u16,
}

const COMPONENT: &str = "apiserver";
pub(super) const SECONDS: Buckets = Buckets(&[
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0,
    20.0, 30.0, 45.0, 60.0,
]);
const SLI_SECONDS: Buckets = Buckets(&[
    0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0,
    45.0, 60.0,
]);
const BYTES: Buckets = Buckets(&[1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9]);

#[derive(Clone)]
pub struct Requests {
    total: Family<CodeLabels, Counter>,
    seconds: Family<Labels, Histogram, Buckets>,
    sli_seconds: Family<RealLabels, Histogram, Buckets>,
    response_bytes: Family<RealLabels, Histogram, Buckets>,
    terminated: Family<TerminationLabels, Counter>,
    long_running: Family<RealLabels, Gauge>,
    in_flight: Peaks,
    known: Arc<RwLock<HashMap<Subject, Arc<Series>>>>,
}

/// Of one subject.
pub struct Series {
    labels: Labels,
    seconds: Histogram,
    sli_seconds: Option<Histogram>,
    /// Of requests that read.
    response_bytes: Option<Histogram>,
    /// Most subjects have one or two codes.
    codes: RwLock<Vec<(StatusCode, Counter)>>,
}

/// How a request went.
pub struct Outcome {
    pub code: StatusCode,
    pub took: Duration,
    /// Time of that which others are to answer for: webhooks, and the wait for its turn.
    pub elsewhere: Duration,
    /// None while it is not known.
    pub response_bytes: Option<u64>,
}

impl Requests {
    pub(crate) fn new(registry: &mut Registry) -> Requests {
        let requests = Requests {
            total: Family::default(),
            seconds: Family::new_with_constructor(SECONDS),
            sli_seconds: Family::new_with_constructor(SLI_SECONDS),
            response_bytes: Family::new_with_constructor(BYTES),
            terminated: Family::default(),
            long_running: Family::default(),
            in_flight: Peaks::new(registry),
            known: Arc::default(),
        };
        let registry = registry.sub_registry_with_prefix("apiserver");
        let help = "Requests by verb, dry run, resource, scope and response code";
        registry.register("request", help, requests.total.clone());
        let help = "Time to the response by verb, dry run, resource and scope, watches left out";
        registry.register("request_duration_seconds", help, requests.seconds.clone());
        let help = "Time to the response, without that of webhooks and of waiting for a turn";
        registry.register("request_sli_duration_seconds", help, requests.sli_seconds.clone());
        registry.register("response_sizes", "Bytes of responses to reads", requests.response_bytes.clone());
        let help = "Requests that were given up to protect the server";
        registry.register("request_terminations", help, requests.terminated.clone());
        let help = "Watches, logs and tunnels that are open";
        registry.register("longrunning_requests", help, requests.long_running.clone());
        requests
    }

    /// Counts a request until the answer is dropped, which also happens when the client goes away.
    pub fn enter(&self, info: &RequestInfo) -> InFlight {
        self.in_flight.enter(is_reading(info))
    }

    /// Counts a request that lasts until the result is dropped.
    pub fn run_long(&self, subject: &Subject) -> LongRunning {
        let gauge = self.long_running.get_or_create_owned(&self.series(subject).labels.real());
        gauge.inc();
        LongRunning { _held: Arc::new(Held(gauge)) }
    }

    pub fn observe(&self, subject: &Subject, outcome: &Outcome) {
        let series = self.series(subject);
        self.code(&series, outcome.code).inc();
        if !subject.lasts() {
            series.seconds.observe(outcome.took.as_secs_f64());
            let own = outcome.took.saturating_sub(outcome.elsewhere);
            series.sli_seconds.iter().for_each(|seconds| seconds.observe(own.as_secs_f64()));
        }
        if let (Some(sizes), Some(bytes)) = (&series.response_bytes, outcome.response_bytes) {
            sizes.observe(bytes as f64);
        }
        // A disruption budget refuses an eviction with 429 too.
        let is_throttled = outcome.code == StatusCode::TOO_MANY_REQUESTS && subject.subresource != "eviction";
        if is_throttled || outcome.code == StatusCode::GATEWAY_TIMEOUT {
            let labels = TerminationLabels { subject: series.labels.real(), code: outcome.code.as_u16() };
            self.terminated.get_or_create(&labels).inc();
        }
    }

    /// Counts a request that has no answer of its own: one of many on a stream.
    pub fn count(&self, subject: &Subject, code: u16) {
        let code = StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        self.code(&self.series(subject), code).inc();
    }

    /// For responses whose size is known only when they have been sent.
    pub fn sizes(&self, subject: &Subject) -> Option<Histogram> {
        self.series(subject).response_bytes.clone()
    }

    fn series(&self, subject: &Subject) -> Arc<Series> {
        if let Some(series) = self.known.read().get(subject) {
            return series.clone();
        }
        let labels = Labels::of(subject);
        let real = labels.real();
        let series = Series {
            seconds: self.seconds.get_or_create_owned(&labels),
            sli_seconds: subject.dry_run.is_empty().then(|| self.sli_seconds.get_or_create_owned(&real)),
            response_bytes: matches!(subject.verb, "GET" | "LIST")
                .then(|| self.response_bytes.get_or_create_owned(&real)),
            codes: RwLock::default(),
            labels,
        };
        self.known.write().entry(subject.clone()).or_insert_with(|| Arc::new(series)).clone()
    }

    fn code(&self, series: &Series, code: StatusCode) -> Counter {
        if let Some((_, counter)) = series.codes.read().iter().find(|(known, _)| *known == code) {
            return counter.clone();
        }
        let labels = CodeLabels { subject: series.labels.clone(), code: code.as_u16() };
        let counter = self.total.get_or_create_owned(&labels);
        series.codes.write().push((code, counter.clone()));
        counter
    }
}

impl Labels {
    fn of(subject: &Subject) -> Labels {
        Labels {
            verb: subject.verb,
            dry_run: subject.dry_run,
            group: subject.group.to_string(),
            version: subject.version.to_string(),
            resource: subject.resource.to_string(),
            subresource: subject.subresource,
            scope: subject.scope,
            component: COMPONENT,
        }
    }

    fn real(&self) -> RealLabels {
        let Labels { verb, dry_run: _, group, version, resource, subresource, scope, component } =
            self.clone();
        RealLabels { verb, group, version, resource, subresource, scope, component }
    }
}

/// One open watch, log or tunnel. Clones count as one.
#[derive(Clone)]
pub struct LongRunning {
    _held: Arc<Held>,
}

struct Held(Gauge);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.dec();
    }
}
