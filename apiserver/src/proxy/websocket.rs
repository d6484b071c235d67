//! Logs over WebSocket, for browsers: the kubelet's answer as messages, binary or base64, as the stock server sends them.
//! An empty message comes first.

use balsa_schema::error::ApiError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::header::{
    CONNECTION, HeaderName, HeaderValue, SEC_WEBSOCKET_EXTENSIONS, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL,
    SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use tokio_tungstenite::tungstenite::protocol::Message;

use super::target::Upstream;
use super::upstream;
use crate::body::{Answer, BoxError};
use crate::outbound::headers::onward_headers;
use crate::outbound::kubelets::Kubelets;
use crate::websocket::{self, Handshake};

const BASE64: &str = "base64.binary.k8s.io";
const PROTOCOLS: &[&str] = &["binary.k8s.io", BASE64];

pub async fn logs(
    kubelets: &Kubelets,
    upstream: Upstream,
    request: Request<Incoming>,
) -> Result<Answer, ApiError> {
    let headers = request.headers();
    let protocol = protocol(headers)?;
    let handshake = Handshake::new(&request, protocol.map(HeaderValue::from_static))?;

    let mut onward = Request::new(Empty::<Bytes>::new());
    let invalid = |_| ApiError::bad_request("invalid path");
    *onward.uri_mut() = upstream.path_and_query.parse().map_err(invalid)?;
    *onward.headers_mut() = onward_headers(headers, &upstream.authority());
    let of_websocket: [HeaderName; 6] = [
        UPGRADE,
        CONNECTION,
        SEC_WEBSOCKET_KEY,
        SEC_WEBSOCKET_VERSION,
        SEC_WEBSOCKET_PROTOCOL,
        SEC_WEBSOCKET_EXTENSIONS,
    ];
    of_websocket.iter().for_each(|name| drop(onward.headers_mut().remove(name)));
    let answered = upstream::open(kubelets, &upstream, onward).await;
    let answered = answered.map_err(|error| {
        ApiError::internal(format!("error dialing backend: {}: {error}", upstream.authority()))
    })?;
    if answered.status() != StatusCode::OK {
        return Ok(answered.map(|body| body.map_err(BoxError::from).boxed_unsync()));
    }

    let as_base64 = protocol == Some(BASE64);
    let message =
        move |chunk| if as_base64 { Message::text(STANDARD.encode(chunk)) } else { Message::Binary(chunk) };
    let chunks = stream::iter([Ok(Bytes::new())]).chain(answered.into_body().into_data_stream());
    Ok(handshake.accept(chunks.map_ok(message).map_err(BoxError::from)))
}

/// The client's first choice that is known; None if it has none.
fn protocol(headers: &HeaderMap) -> Result<Option<&'static str>, ApiError> {
    let asked: Vec<&str> = websocket::protocols(headers).collect();
    let known = asked.iter().find_map(|asked| PROTOCOLS.iter().find(|known| *known == asked).copied());
    if known.is_none() && !asked.is_empty() {
        let why = format!("requested protocol(s) are not supported: {asked:?}; supports {PROTOCOLS:?}");
        return Err(ApiError::new(403, "Forbidden", why, None));
    }
    Ok(known)
}
