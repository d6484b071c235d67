//! Requests over HTTP, as their audit events show them.

use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};

use balsa_cel as cel;
use balsa_schema::error::{ApiError, Status};
use bytes::{Bytes, BytesMut};
use flate2::read::GzDecoder;
use futures::StreamExt;
use http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderValue, USER_AGENT};
use http::{HeaderMap, Request, StatusCode};
use http_body::Body as _;
use http_body_util::BodyExt;
use jiff::Timestamp;

use super::resource;
use crate::audit::{Arrival, AuditContext, Auditor, Level, Stage};
use crate::body::{self, Answer};
use crate::http::access::PeerCertificates;
use crate::negotiate::is_grpc;
use crate::request::{RequestInfo, User};
use crate::{limits, serving};

/// The events of a request, as soon as its caller is known.
pub type Begun = OnceLock<AuditContext>;

/// Notes what the door knows of a request, for its events. One over gRPC has them for each message.
pub fn arrived<B>(request: &mut Request<B>, client: SocketAddr, audit_id: &HeaderValue) {
    let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let headers = request.headers();
    let mut user_agent = headers.get(USER_AGENT).map(text).unwrap_or_default();
    if let Some((end, _)) = user_agent.char_indices().nth(limits::AUDIT_USER_AGENT_CHARACTERS) {
        user_agent.truncate(end);
        user_agent.push_str("...TRUNCATED");
    }
    let arrival = Arrival {
        audit_id: text(audit_id),
        uri: request.uri().path_and_query().map(ToString::to_string).unwrap_or_default(),
        user_agent,
        source_ips: source_ips(headers, client.ip().to_canonical()),
        received: Timestamp::now(),
        caller: OnceLock::new(),
    };
    request.extensions_mut().insert(Arc::new(arrival));
}

/// Those that proxies name, then the one that the connection has: all but the last are the client's word.
fn source_ips(headers: &HeaderMap, client: IpAddr) -> Vec<String> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut found: Vec<IpAddr> =
        text("x-forwarded-for").split(',').filter_map(|part| part.trim().parse().ok()).collect();
    let real = text("x-real-ip").trim().parse().ok();
    found.extend(real.filter(|real| !found.contains(real)));
    if found.last() != Some(&client) {
        found.push(client);
    }
    found.iter().map(IpAddr::to_string).collect()
}

/// The event of a request whose sender is not known.
pub async fn unauthenticated<B>(
    auditor: &Auditor,
    info: &RequestInfo,
    request: &Request<B>,
    peer: &PeerCertificates,
) {
    let Some(arrival) = request.extensions().get::<Arc<Arrival>>() else { return };
    failed_authentication(auditor, info, arrival, request.headers(), peer).await;
}

pub(crate) async fn failed_authentication(
    auditor: &Auditor,
    info: &RequestInfo,
    arrival: &Arc<Arrival>,
    headers: &HeaderMap,
    peer: &PeerCertificates,
) {
    let audit = auditor.begin(None, info, arrival);
    annotate_credential(&audit);
    let scheme = headers.get(AUTHORIZATION).map(|value| String::from_utf8_lossy(value.as_bytes()));
    let scheme = scheme.unwrap_or_default();
    let scheme = scheme.split_once(' ').map_or("", |(scheme, _)| scheme).to_lowercase();
    let mut attempted: Vec<&str> = ["basic", "bearer"].into_iter().filter(|known| *known == scheme).collect();
    if !peer.is_empty() {
        attempted.push("x509");
    }
    let message = match attempted.is_empty() {
        true => "Authentication failed, no credentials provided".to_owned(),
        false => format!("Authentication failed, attempted: {}", attempted.join(", ")),
    };
    audit.answers_status(&Status { status: String::new(), message, code: 401, ..Status::success(None) });
    audit.reach_last(Stage::ResponseStarted).await;
}

/// Begins the events of a request, but for gRPC, where each message is a request of its own. An error if the first one had to be
/// written and could not be.
pub async fn begin<B>(
    auditor: &Auditor,
    caller: &User,
    info: &RequestInfo,
    request: &Request<B>,
    audit: &Begun,
) -> Result<(), ApiError> {
    let Some(arrival) = request.extensions().get::<Arc<Arrival>>() else { return Ok(()) };
    if is_grpc(request) {
        let _ = arrival.caller.set(caller.clone());
        return Ok(());
    }
    let begun = auditor.begin_for(Some(caller), info, arrival).await?;
    annotate_credential(&begun);
    audit.set(begun).map_err(|_| ApiError::internal("a request has one sender"))
}

pub(crate) fn annotate_credential(audit: &AuditContext) {
    serving::take_annotations().into_iter().for_each(|(key, value)| audit.annotate(key, value));
}

/// Notes the body of a request.
pub fn sent(request: &resource::Request) {
    if !request.audit.records(Level::Metadata) || request.body.is_empty() {
        return;
    }
    let content_type = content_type(&request.headers);
    match request.info.verb.as_str() {
        "patch" => request.audit.sends_patch(&request.body, content_type),
        _ => request.audit.sends(&request.body, content_type),
    }
}

/// Notes the answer, and ends the events: at once, or with a body or tunnel that lasts.
pub async fn answered(audit: AuditContext, info: &RequestInfo, answer: Answer) -> Answer {
    if !audit.records(Level::Metadata) {
        return answer;
    }
    audit.answers_code(answer.status().as_u16());
    if lasts_long(info) {
        audit.reach(Stage::ResponseStarted).await;
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            return answer;
        }
        return body::holding(answer, audit);
    }
    let answer = read(&audit, info, answer).await;
    audit.reach(Stage::ResponseComplete).await;
    answer
}

/// As the stock server sees it.
pub(crate) fn lasts_long(info: &RequestInfo) -> bool {
    matches!(info.verb.as_str(), "watch" | "proxy") || resource::is_connect(&info.subresource)
}

/// Looks into a body that is there as a whole, for what it says of the outcome; into any if objects are recorded.
pub(crate) async fn read(audit: &AuditContext, info: &RequestInfo, answer: Answer) -> Answer {
    let is_whole = answer.body().size_hint().exact().is_some_and(|bytes| bytes > 0);
    let holds_status = is_whole && !matches!(info.verb.as_str(), "get" | "list");
    // Changes hold objects of other resources, whose rules in the audit policy may forbid bodies.
    if !info.is_resource_request
        || info.api_group == balsa_machinery::history::GROUP
        || !(holds_status || audit.records(Level::RequestResponse))
    {
        return answer;
    }
    let (parts, mut body) = answer.into_parts();
    let mut read = BytesMut::new();
    while let Some(frame) = body.frame().await {
        match frame.map(http_body::Frame::into_data) {
            Ok(Ok(data)) => read.extend_from_slice(&data),
            Ok(Err(_)) => {}
            Err(error) => {
                let pieces = [Ok(read.freeze()), Err(error)];
                return Answer::from_parts(parts, body::stream(futures::stream::iter(pieces)));
            }
        }
        if read.len() > limits::AUDIT_EVENT_BYTES {
            // Too large for an event: the rest passes as it comes.
            audit.annotate("audit.k8s.io/truncated", "true");
            let start = futures::stream::iter([Ok(read.freeze())]);
            return Answer::from_parts(parts, body::stream(start.chain(body.into_data_stream())));
        }
    }
    let read = read.freeze();
    let plain = plain(&parts.headers, &read);
    if plain.starts_with(br#"{"kind":"Status""#)
        && let Ok(status) = serde_json::from_slice::<Status>(&plain)
    {
        audit.answers_status(&Status { code: parts.status.as_u16(), ..status });
    }
    let note = || audit.answers(&plain, content_type(&parts.headers));
    if plain.len() >= limits::LARGE_WORK_BYTES && audit.records(Level::RequestResponse) {
        cel::aside(note);
    } else {
        note();
    }
    Answer::from_parts(parts, body::full(read))
}

fn content_type(headers: &HeaderMap) -> &str {
    headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or("application/json")
}

/// Without compression, if it is not too large then.
fn plain(headers: &HeaderMap, bytes: &Bytes) -> Bytes {
    if !headers.contains_key(CONTENT_ENCODING) {
        return bytes.clone();
    }
    let mut plain = Vec::new();
    let most = limits::AUDIT_EVENT_BYTES as u64;
    match GzDecoder::new(&bytes[..]).take(most).read_to_end(&mut plain) {
        Ok(_) => plain.into(),
        Err(_) => Bytes::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_connection_has_the_last_word_on_where_a_request_comes_from() {
        let client: IpAddr = "10.0.0.1".parse().expect("an address");
        let check = |forwarded: &'static str, real: &'static str, expected: &[&str]| {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", HeaderValue::from_static(forwarded));
            headers.insert("x-real-ip", HeaderValue::from_static(real));
            assert_eq!(source_ips(&headers, client), expected, "{forwarded} {real}");
        };
        check("", "", &["10.0.0.1"]);
        check("1.1.1.1, nonsense, 2.2.2.2", "1.1.1.1", &["1.1.1.1", "2.2.2.2", "10.0.0.1"]);
        check("1.1.1.1", "10.0.0.1", &["1.1.1.1", "10.0.0.1"]);
    }
}
