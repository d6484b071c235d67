//! The headers that a proxy removes and adds. Source: RFC 9110 §7.6.1.

use http::header::{CONNECTION, CONTENT_LENGTH, COOKIE, EXPECT, TE, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

use super::connection::Connection;
use super::target::Target;
use crate::limits::HOPS;
use crate::table::Edit;

const HOP_BY_HOP: [&str; 9] = [
    "connection",
    "http2-settings",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "transfer-encoding",
    "upgrade",
];
const HOP_COUNT: &str = "x-balsa-hops";

/// Routes share connections, so no route may change how messages are framed.
pub fn is_editable(name: &HeaderName) -> bool {
    name != CONTENT_LENGTH && !HOP_BY_HOP.contains(&name.as_str())
}

/// Runs before the routing, so that a match on a header cannot be met by a forged one either.
pub fn prepare_request(
    headers: &mut HeaderMap,
    target: &Target,
    connection: &Connection,
) -> Result<(), StatusCode> {
    let takes_trailers = has_token(headers, TE, "trailers");
    remove_hop_by_hop(headers);
    remove_claims(headers);
    // hyper answers it when the body is first read.
    headers.remove(EXPECT);
    if takes_trailers {
        headers.insert(TE, HeaderValue::from_static("trailers"));
    }
    // HTTP/2 may split the cookies, and HTTP/1 must not (RFC 9113 §8.2.3).
    let cookies: Vec<&[u8]> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1 {
        let joined = cookies.join(&b"; "[..]);
        set(headers, "cookie", joined)?;
    }
    let client = connection.client.to_string();
    set(headers, "host", target.authority.as_str())?;
    set(headers, "x-forwarded-for", &client)?;
    set(headers, "x-real-ip", &client)?;
    set(headers, "x-forwarded-host", target.authority.as_str())?;
    set(headers, "x-forwarded-port", connection.public_port.to_string())?;
    set(headers, "x-forwarded-proto", connection.scheme())
}

/// The addresses that the client has listed in `X-Forwarded-For`, which [`prepare_request`] replaces.
pub fn claimed_addresses(headers: &HeaderMap) -> Vec<u8> {
    let lines: Vec<&[u8]> = headers.get_all("x-forwarded-for").iter().map(HeaderValue::as_bytes).collect();
    lines.join(&b", "[..])
}

/// Adds the further headers of ingress-nginx. Some frameworks prefer them to `X-Forwarded-Proto`, so a client must not set them.
pub fn prepare_for_ingress(
    headers: &mut HeaderMap,
    scheme: &str,
    claimed_addresses: &[u8],
) -> Result<(), StatusCode> {
    for name in ["x-scheme", "x-original-forwarded-for"] {
        remove_any_spelling(headers, &HeaderName::from_static(name));
    }
    if !claimed_addresses.is_empty() {
        set(headers, "x-original-forwarded-for", claimed_addresses)?;
    }
    if headers.get("x-request-id").is_none_or(HeaderValue::is_empty) {
        set(headers, "x-request-id", format!("{:032x}", rand::random::<u128>()))?;
    }
    set(headers, "x-scheme", scheme)?;
    set(headers, "x-forwarded-scheme", scheme)
}

/// Applies a route's edits and counts this hop, which the edits cannot undo.
pub fn edit_request<'a>(
    headers: &mut HeaderMap,
    edits: impl Iterator<Item = &'a Edit>,
) -> Result<(), StatusCode> {
    let hops: u8 =
        tokens(headers, HeaderName::from_static(HOP_COUNT)).find_map(|it| it.parse().ok()).unwrap_or(0);
    if hops >= HOPS {
        return Err(StatusCode::LOOP_DETECTED);
    }
    edit(headers, edits);
    set(headers, HOP_COUNT, (hops + 1).to_string())
}

pub fn edit<'a>(headers: &mut HeaderMap, edits: impl Iterator<Item = &'a Edit>) {
    for edit in edits {
        match edit {
            Edit::Set(name, value) => _ = headers.insert(name, value.clone()),
            Edit::Add(name, value) => _ = headers.append(name, value.clone()),
            Edit::Remove(name) => _ = headers.remove(name),
        }
    }
}

pub fn set(headers: &mut HeaderMap, name: &'static str, value: impl AsRef<[u8]>) -> Result<(), StatusCode> {
    headers.insert(name, HeaderValue::from_bytes(value.as_ref()).or(Err(StatusCode::BAD_REQUEST))?);
    Ok(())
}

pub fn remove_hop_by_hop(headers: &mut HeaderMap) {
    // The chunks decided the length, so the next reader must not be told another.
    if headers.contains_key(TRANSFER_ENCODING) {
        headers.remove(CONTENT_LENGTH);
    }
    let named: Vec<String> = tokens(headers, CONNECTION).map(str::to_owned).collect();
    for name in named.iter().map(String::as_str).chain(HOP_BY_HOP) {
        headers.remove(name);
    }
}

/// Removes the headers that only a proxy may send. CGI reads `_` as `-`, and makes `HTTP_PROXY` of `Proxy`.
pub fn remove_claims(headers: &mut HeaderMap) {
    let is_claim = |name: &&HeaderName| {
        let name = name.as_str().replace(['_', '.'], "-");
        name.starts_with("x-forwarded") || matches!(name.as_str(), "forwarded" | "x-real-ip" | "proxy")
    };
    for name in headers.keys().filter(is_claim).cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
}

/// Removes what a client has sent under this name, or under one that CGI would take for it. The count of hops stays.
pub fn remove_any_spelling(headers: &mut HeaderMap, name: &HeaderName) {
    let spelled = |name: &HeaderName| name.as_str().replace(['_', '.'], "-");
    let wanted = spelled(name);
    let is_same = |other: &&HeaderName| other.as_str().len() == wanted.len() && spelled(other) == wanted;
    for other in headers.keys().filter(is_same).filter(|it| *it != HOP_COUNT).cloned().collect::<Vec<_>>() {
        headers.remove(other);
    }
}

pub fn has_token(headers: &HeaderMap, name: HeaderName, token: &str) -> bool {
    tokens(headers, name).any(|found| found.eq_ignore_ascii_case(token))
}

pub fn tokens(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    headers
        .get_all(name)
        .into_iter()
        .flat_map(HeaderValue::to_str)
        .flat_map(|value| value.split(','))
        .map(str::trim)
}
