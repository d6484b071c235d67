//! Every request enters here: identify, authenticate, authorize, then to its place; errors become Status bodies.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use balsa_kinds::kinds::Kind;
use balsa_kinds::warnings::Warnings;
use balsa_schema::error::ApiError;
use balsa_schema::protobuf;
use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE, HeaderName, HeaderValue, IF_NONE_MATCH, RETRY_AFTER};
use http::{HeaderMap, Method, Request, StatusCode};
use hyper::body::Incoming;
use tokio_util::sync::CancellationToken;
use tracing::field::Empty;
use tracing::{Instrument, Span};

use crate::body::{self, Answer};
use crate::egress::Egress;
use crate::flowcontrol::{Asked, Class, Listing, TOO_MANY, TooMany};
use crate::history::{self, past};
use crate::http::access::{Access, PeerCertificates, starting};
use crate::http::audited::{self, Begun};
use crate::http::extension::{self, Call, Extension};
use crate::http::logging::{describe, log_error};
use crate::http::measure::{self, Measure};
use crate::http::{health, indent, reading, render, resource, watch_websocket, weight, writing};
use crate::negotiate::{self, Encoding, Wanted, accepts_gzip, is_grpc};
use crate::peers::{Peer, Peers};
use crate::pipeline::SharedApi;
use crate::query::{Query, decode};
use crate::registry::Registry;
use crate::request::{RequestInfo, User};
use crate::{aggregation, authn, grpc, metrics_api, openapi, proxy, serving, version};

static AUDIT_ID: HeaderName = HeaderName::from_static("audit-id");
static FLOW_SCHEMA: HeaderName = HeaderName::from_static("x-kubernetes-pf-flowschema-uid");
static PRIORITY_LEVEL: HeaderName = HeaderName::from_static("x-kubernetes-pf-prioritylevel-uid");
const FLOW_PAGES: &str = "/debug/api_priority_and_fairness/";
/// Answers depend on who asks and when; nothing between us and the client may keep them.
static CACHE_CONTROL: HeaderValue = HeaderValue::from_static("no-cache, private");

pub struct Front {
    api: SharedApi,
    grpc: grpc::Entry,
    arriving: body::Arriving,
    scraper: metrics_api::Scraper,
    past_registry: history::definitions::PastRegistry,
    shutdown: CancellationToken,
    advertised: String,
    extension: Option<Arc<dyn Extension>>,
    peers: Option<Arc<Peers>>,
}

impl Front {
    /// `advertised` is `host:port`, as the token issuer's configuration names it.
    pub fn new(api: SharedApi, advertised: String, shutdown: CancellationToken) -> Front {
        Front {
            grpc: grpc::Entry::new(api.clone(), &shutdown),
            api,
            arriving: body::Arriving::default(),
            scraper: metrics_api::Scraper::new(),
            past_registry: Default::default(),
            shutdown,
            advertised,
            extension: None,
            peers: None,
        }
    }

    pub fn extended(self, extension: Option<Arc<dyn Extension>>) -> Front {
        Front { extension, ..self }
    }

    pub(crate) fn with_egress(mut self, egress: Egress) -> Front {
        self.past_registry.egress = egress;
        self
    }

    pub(crate) fn with_peers(self, peers: Option<Arc<Peers>>) -> Front {
        Front { peers, ..self }
    }

    fn peer(&self, registry: &Registry, info: &RequestInfo, headers: &HeaderMap) -> Option<Peer<'_>> {
        self.peers.as_ref()?.choose(registry, info, headers)
    }

    pub async fn answer(
        &self,
        request: Request<Incoming>,
        peer: PeerCertificates,
        client: SocketAddr,
    ) -> Answer {
        serving::request(self.serve(request, peer, client)).await
    }

    async fn serve(
        &self,
        mut request: Request<Incoming>,
        peer: PeerCertificates,
        client: SocketAddr,
    ) -> Answer {
        let path = decode(request.uri().path(), false);
        let (moment, path) = past::split(&path);
        let query = request.uri().query().unwrap_or_default().to_owned();
        let info = RequestInfo::parse(request.method().as_str(), path, &query);
        let query = Query::parse(&query);
        let mut audit_id = audit_id(&request);
        serving::set_audit_id(&audit_id);
        let measure = Measure::begin(&self.api, &mut request, &info, &query);
        let accept = request.headers().get(ACCEPT).cloned();
        let is_ours = info.path.starts_with("/api") && !resource::is_connect(&info.subresource);
        let is_indented = is_ours && info.verb != "watch" && indent::is_wanted(request.headers(), &query);
        let span = request_span(&info, &audit_id);
        if self.api.auditor.is_on() {
            audited::arrived(&mut request, client, &audit_id);
        }
        let class = OnceLock::new();
        let audit = Begun::new();
        let warnings = Warnings::default();
        let access = Access { peer, address: Some(client.ip()), extension: self.extension.clone() };
        let routed = self.route(request, access, &info, (query, moment), (&class, &audit, &warnings));
        let routed = routed.instrument(span.clone()).await;
        if let (Some(audit), Err(error)) = (audit.get(), &routed) {
            audit.answers_status(error.status());
        }
        span.in_scope(|| log_failure(&routed));
        let mut answer = routed.unwrap_or_else(|error| {
            let accept = accept.as_ref().and_then(|accept| accept.to_str().ok()).unwrap_or_default();
            let mut answer = render::error(Encoding::of_plain(accept), &error);
            warnings.take().iter().for_each(|text| writing::warn(&mut answer, text));
            // The authorizer's refusal repeats the path.
            if answer.status() == StatusCode::FORBIDDEN && class.get().is_none() {
                answer
                    .headers_mut()
                    .insert(http::header::X_CONTENT_TYPE_OPTIONS, http::HeaderValue::from_static("nosniff"));
            }
            answer
        });
        if let Some(audit) = audit.into_inner() {
            answer = Box::pin(audited::answered(audit, &info, answer)).await;
        }
        if is_indented {
            answer = indent::answer(answer);
        }
        if let Some(text) = serving::warning() {
            writing::warn(&mut answer, text);
        }
        answer = measure.end(answer, &audit_id);
        let headers = answer.headers_mut();
        // It never repeats, so it is kept out of HTTP/2's table of headers.
        audit_id.set_sensitive(true);
        headers.insert(AUDIT_ID.clone(), audit_id);
        if let Some(class) = class.get() {
            headers.insert(FLOW_SCHEMA.clone(), class.schema_uid.clone());
            headers.insert(PRIORITY_LEVEL.clone(), class.level_uid.clone());
        }
        headers.entry(http::header::CACHE_CONTROL).or_insert_with(|| CACHE_CONTROL.clone());
        answer
    }

    async fn route(
        &self,
        mut request: Request<Incoming>,
        access: Access,
        info: &RequestInfo,
        (query, mut moment): (Query, Option<&str>),
        (class, audit, warnings): (&OnceLock<Arc<Class>>, &Begun, &Warnings),
    ) -> Result<Answer, ApiError> {
        let timeout =
            self.api.timing.timeout_of(if audited::lasts_long(info) { "" } else { query.text("timeout") });
        let is_past = moment.is_some();
        let admitted = self.admit(&request, &access, (info, is_past), audit).await;
        let (user, timeout) = match admitted.and_then(|user| Ok((user, timeout?))) {
            Ok(admitted) => admitted,
            Err(error) => {
                Box::pin(body::drain(request.into_body())).await;
                return Err(error);
            }
        };
        tracing::Span::current().record("user", user.name.as_str());
        if let Some(tracer) = &self.api.tracer {
            let span = tracer.begin(&request, &user, SystemTime::now());
            Span::current().record("trace_id", format_args!("{:032x}", span.context.trace_id));
            serving::begin_span(span);
        }
        if is_past && is_grpc(&request) {
            return Err(past::read_only());
        }
        let registry = match moment {
            Some(moment) => Box::pin(self.past_registry.load(&self.api, info, &user, moment)).await?,
            None => self.api.registry.load(),
        };
        if is_past && !past::is_archived(&registry, info)? {
            moment = None;
        }
        if is_grpc(&request) {
            request.extensions_mut().insert(access);
            return Ok(Box::pin(self.grpc.answer(request, user, &self.arriving)).await);
        }
        if let Some(audit) = audit.get() {
            // What is tunnelled ends its events.
            request.extensions_mut().insert(audit.clone());
        }
        if let (Some(extension), Some(route)) = (&self.extension, info.path.strip_prefix(extension::PREFIX)) {
            return Box::pin(self.call_extension(extension.clone(), route, user, request)).await;
        }
        let backend = registry.aggregated.answers(described(&info.path));
        if backend.is_none() && resource::is_connect(&info.subresource) {
            authn::forget_token(request.headers_mut());
            let kind = resource::kind_of(&registry, info)?.clone();
            if let Some(moment) = moment {
                return Box::pin(history::logs::serve(&self.api, (kind, info), request, &user, moment)).await;
            }
            return Box::pin(proxy::connect(&self.api, kind, request, info, &query, user)).await;
        }
        if let Some(found) = self.api.flow.class_of(&user, info) {
            let _ = class.set(found);
        }
        let class = class.get();
        let asked = Asked { user: &user, info, kind: None, listing: Listing::default() };
        if let Some(backend) = backend {
            // Its place is free when the answer begins.
            return match self.api.flow.enter_class(class, &asked).await {
                Ok(_place) => Box::pin(aggregation::forward(&self.api, backend, request, info, &user)).await,
                Err(refusal) => Ok(too_many(refusal)),
            };
        }
        if metrics_api::serves(&registry, info) {
            let wanted = Wanted::without_protobuf(request.headers(), &query)?;
            return match self.api.flow.enter_class(class, &asked).await {
                Ok(_place) => {
                    Box::pin(metrics_api::answer(&self.api, &self.scraper, info, &user, wanted)).await
                }
                Err(refusal) => Ok(too_many(refusal)),
            };
        }
        if let Some(peer) = self.peer(&registry, info, request.headers()) {
            return match self.api.flow.enter_class(class, &asked).await {
                Ok(_place) => Box::pin(peer.forward(&self.api, request, info, &user)).await,
                Err(refusal) => Ok(too_many(refusal)),
            };
        }
        if !info.is_resource_request {
            return match self.api.flow.enter_class(class, &asked).await {
                Ok(_place) => Box::pin(self.plain((&registry, is_past), request, info, &query, &user)).await,
                Err(refusal) => Ok(too_many(refusal)),
            };
        }
        let kind =
            if history::serves(info) { None } else { Some(resource::kind_of(&registry, info)?.clone()) };
        let handshake = watch_websocket::handshake(&mut request, info)?.map(Box::new);
        let (parts, incoming) = request.into_parts();
        // Before it takes a place: what a client never sends must not keep others out.
        let arriving = self.arriving.sent_by(&user);
        let arrived = arriving.read(incoming).await?;
        let mut listing = reading::listing(info, &query);
        listing.is_from_store |= moment.is_some();
        let asked = Asked { user: &user, info, kind: kind.as_deref(), listing };
        let place = match self.api.flow.enter_class(class, &asked).await {
            Ok(place) => Arc::new(place),
            Err(refusal) => return Ok(too_many(refusal)),
        };
        let request = resource::Request {
            info: info.clone(),
            query,
            body: arrived.into_bytes(),
            headers: parts.headers,
            user,
            warnings: warnings.clone(),
            place,
            audit: audit.get().cloned().unwrap_or_default(),
            shutdown: self.shutdown.clone(),
        };
        let served = self.serve_resource(kind, moment, request);
        let answer = tokio::time::timeout(timeout, served).await.map_err(|_| body::timed_out())??;
        crate::client_faults::after().await?;
        Ok(match handshake {
            Some(handshake) => watch_websocket::upgrade(*handshake, answer),
            None => answer,
        })
    }

    /// The history API has no `kind`.
    async fn serve_resource(
        &self,
        kind: Option<Arc<Kind>>,
        moment: Option<&str>,
        mut request: resource::Request,
    ) -> Result<Answer, ApiError> {
        let large_work = &self.api.flow.capacity().large_work;
        let Some(kind) = kind else {
            return large_work
                .run_if(true, &request.user, Box::pin(history::serve(&self.api, &request)))
                .await;
        };
        if let Some(moment) = moment {
            return large_work
                .run_if(true, &request.user, Box::pin(past::serve(&self.api, kind, &request, moment)))
                .await;
        }
        let is_large = weight::is_large_request(&self.api, &kind, &request);
        let converted = async { protobuf_to_json(&mut request.headers, request.body.clone()) };
        request.body = large_work.run_if(is_large, &request.user, converted).await?;
        large_work.run_if(is_large, &request.user, resource::serve(&self.api, kind, &request)).await
    }

    /// Does what needs no body: authenticates, authorizes, and looks for the resource. For gRPC it only authenticates, because
    /// each message is authorized by itself.
    async fn admit(
        &self,
        request: &Request<Incoming>,
        access: &Access,
        (info, is_past): (&RequestInfo, bool),
        audit: &Begun,
    ) -> Result<User, ApiError> {
        let (api, headers) = (&self.api, request.headers());
        let caller = access.authenticate(api, headers, info, request.extensions().get()).await?;
        super::serve::identify_connection(request, &caller);
        if api.auditor.is_on() {
            Box::pin(audited::begin(&api.auditor, &caller, info, request, audit)).await?;
        }
        if is_grpc(request) {
            return Ok(caller);
        }
        let user = access.authorize(api, caller, headers, info, audit.get()).await?;
        let registry = api.registry.load();
        if info.is_resource_request
            && registry.aggregated.answers(&info.path).is_none()
            && !metrics_api::serves(&registry, info)
            && !history::serves(info)
            && !is_past
            && self.peer(&registry, info, headers).is_none()
        {
            resource::served_kind(api, info)?;
        }
        Ok(user)
    }

    async fn call_extension(
        &self,
        extension: Arc<dyn Extension>,
        route: &str,
        user: User,
        request: Request<Incoming>,
    ) -> Result<Answer, ApiError> {
        let arriving = self.arriving.sent_by(&user);
        let body = arriving.read_up_to(extension::BODY_BYTES, request.into_body()).await?.into_bytes();
        let answer = extension.answer(Call { route: route.to_owned(), user, body });
        let answered = self.shutdown.run_until_cancelled(answer).await;
        answered.unwrap_or_else(|| Err(ApiError::too_many_requests("the server is shutting down", 1)))
    }

    async fn plain(
        &self,
        (registry, is_past): (&Registry, bool),
        request: Request<Incoming>,
        info: &RequestInfo,
        query: &Query,
        user: &User,
    ) -> Result<Answer, ApiError> {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            return Err(ApiError::method_not_allowed());
        }
        let path = info.path.trim_end_matches('/');
        if let Some(answer) = health::answer(&self.api, path, query, self.api.draining.is_cancelled()).await {
            return Ok(answer);
        }
        let headers = request.headers();
        match path {
            // Controllers delete a namespace whose discovered resources are empty, so the list must be complete.
            path if path.starts_with("/api") && !self.api.registry.has_definitions() => Err(starting()),
            path if path.starts_with(FLOW_PAGES) => {
                let page = self
                    .api
                    .flow
                    .page(&path[FLOW_PAGES.len()..], !query.text("includeRequestDetails").is_empty());
                Ok(page.map_or_else(not_found, |page| body::text(StatusCode::OK, page)))
            }
            "/statusz" | "/flagz" => {
                let page = balsa_base::zpages::page(
                    "apiserver",
                    path,
                    &["/healthz", "/livez", "/metrics", "/readyz", "/version"],
                    headers,
                );
                Ok(page.map_or_else(not_found, |(media, page)| body::respond(StatusCode::OK, media, page)))
            }
            "/version" => Ok(body::json(StatusCode::OK, version::document())),
            "/metrics" | "/metrics/slis" => Ok(measure::page(&self.api, path, headers).await),
            "" => Ok(body::json(StatusCode::OK, discovery_root(registry))),
            "/openid/v1/jwks" => {
                let keys = self.api.authenticator.jwks().to_string();
                Ok(body::respond(StatusCode::OK, authn::JWKS_CONTENT_TYPE, keys))
            }
            "/.well-known/openid-configuration" => {
                let configuration = self.api.authenticator.openid_configuration(&self.advertised);
                Ok(body::json(StatusCode::OK, configuration.to_string()))
            }
            path if path.starts_with("/openapi/") => {
                // A document has megabytes, and is built anew for the first request after a definition has changed.
                let answer = async { openapi::respond(&registry.openapi, path, query, headers) };
                self.api.flow.capacity().large_work.run_if(true, user, answer).await
            }
            path if is_past => discovered(registry, None, path, headers),
            path if path.starts_with("/api") => {
                discovered(&self.api.registry.load(), self.peers.as_deref(), path, headers)
            }
            _ => Ok(not_found()),
        }
    }
}

/// The version that an OpenAPI document is about is where that document is found.
fn described(path: &str) -> &str {
    path.strip_prefix("/openapi/v3").unwrap_or(path)
}

/// What every line that is logged on behalf of the request says, down to the calls of the store. gRPC learns from each
/// message what it is about.
fn request_span(info: &RequestInfo, audit_id: &HeaderValue) -> Span {
    // At a lower level, the span would be missing from the lines of a server that logs only warnings.
    let span = tracing::error_span!(
        "request",
        audit_id = audit_id.to_str().unwrap_or_default(),
        verb = Empty,
        path = Empty,
        resource = Empty,
        subresource = Empty,
        namespace = Empty,
        name = Empty,
        user = Empty,
        trace_id = Empty,
    );
    describe(&span, info);
    span
}

/// Every answer that blames the server, with its cause; the span says to what.
fn log_failure(routed: &Result<Answer, ApiError>) {
    let (code, cause) = match routed {
        Err(error) if error.code() < 500 => return,
        Err(error) => (error.code(), error.to_string()),
        Ok(answer) => match tonic::Status::from_header_map(answer.headers()) {
            Some(status) => (http_code(status.code()), status.message().to_owned()),
            // Failing health checks, and what a kubelet or pod answered.
            None if answer.status().is_server_error() => {
                let code = answer.status().as_u16();
                return tracing::warn!(code, "a request was answered with a failure");
            }
            None => return,
        },
    };
    log_error(code, &cause);
}

/// What an error of the gRPC door would have been over REST, where the server is to blame; else 0.
fn http_code(code: tonic::Code) -> u16 {
    match code {
        tonic::Code::Internal | tonic::Code::Unknown | tonic::Code::DataLoss => 500,
        tonic::Code::Unavailable => 503,
        tonic::Code::DeadlineExceeded => 504,
        _ => 0,
    }
}

/// Typed Go clients send protobuf; from here on everything is JSON.
fn protobuf_to_json(headers: &mut HeaderMap, body: Bytes) -> Result<Bytes, ApiError> {
    let is_protobuf = headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok())
        .is_some_and(|value| value.split(';').next() == Some(protobuf::CONTENT_TYPE));
    if !is_protobuf {
        return Ok(body);
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if body.is_empty() {
        return Ok(body);
    }
    let value = protobuf::to_value(&body).map_err(|error| {
        let text = "the object provided is unrecognized (must be of type protobuf)";
        ApiError::bad_request(format!("{text}: {error}"))
    })?;
    Ok(Bytes::from(value.to_string()))
}

fn discovered(
    registry: &Registry,
    peers: Option<&Peers>,
    path: &str,
    headers: &HeaderMap,
) -> Result<Answer, ApiError> {
    let Some(found) = registry.discovery.respond(path, negotiate::accept(headers)) else {
        return Ok(not_found());
    };
    let (document, encoding) = found?;
    let extended = peers.and_then(|peers| peers.extend(path, document, headers));
    let document = extended.as_ref().unwrap_or(document);
    let known = headers.get(IF_NONE_MATCH).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut answer = if document.is_known(known) {
        body::respond(StatusCode::NOT_MODIFIED, document.content_type, Vec::new())
    } else {
        document.answer(encoding)?
    };
    if accepts_gzip(headers) && answer.status() == StatusCode::OK {
        answer = body::gzip(answer, document.body.len());
    }
    let headers = answer.headers_mut();
    headers.insert(http::header::ETAG, HeaderValue::from_str(&document.etag).expect("hexadecimal in quotes"));
    headers.append(http::header::VARY, HeaderValue::from_static("Accept"));
    Ok(answer)
}

fn not_found() -> Answer {
    body::text(StatusCode::NOT_FOUND, "404 page not found\n")
}

/// As the stock server refuses: in plain text.
fn too_many(refusal: TooMany) -> Answer {
    let mut answer = body::text(StatusCode::TOO_MANY_REQUESTS, format!("{TOO_MANY}\n"));
    answer.headers_mut().insert(RETRY_AFTER, HeaderValue::from(refusal.retry_after_seconds));
    answer
}

/// Kept if the client sent one, else new.
fn audit_id<B>(request: &Request<B>) -> HeaderValue {
    let given = request.headers().get(&AUDIT_ID).filter(|value| value.len() <= 64).cloned();
    given.unwrap_or_else(|| {
        HeaderValue::from_str(&uuid::Uuid::new_v4().to_string()).expect("a UUID is visible ASCII")
    })
}

fn discovery_root(registry: &Registry) -> String {
    let mut paths = vec!["/.well-known/openid-configuration".to_owned()];
    paths.extend(registry.discovery.paths().map(str::to_owned));
    paths.extend(registry.aggregated.all().map(|followed| followed.backend.path()));
    let rest = [
        "/flagz",
        "/healthz",
        "/livez",
        "/metrics",
        "/openapi/v2",
        "/openapi/v3",
        "/openid/v1/jwks",
        "/readyz",
        "/statusz",
        "/version",
    ];
    paths.extend(rest.map(str::to_owned));
    serde_json::json!({ "paths": paths }).to_string()
}
