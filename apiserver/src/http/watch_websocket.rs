//! Sends a watch over WebSocket, one event in each message: JSON as text, and protobuf as binary without its length.

use balsa_schema::error::ApiError;
use bytes::{Buf, Bytes};
use futures::{TryStreamExt, stream};
use http::Request;
use http::header::{ACCEPT_ENCODING, CONTENT_TYPE, HeaderValue};
use http_body_util::BodyExt;
use tokio_tungstenite::tungstenite::protocol::Message;

use crate::authn;
use crate::body::{Answer, BoxError};
use crate::request::RequestInfo;
use crate::websocket::{self, Handshake};

/// None unless the request is a watch that asks for a WebSocket.
pub fn handshake<B>(request: &mut Request<B>, info: &RequestInfo) -> Result<Option<Handshake>, ApiError> {
    if info.verb != "watch" || !websocket::is_asked(request.headers()) {
        return Ok(None);
    }
    request.headers_mut().remove(ACCEPT_ENCODING);
    authn::forget_token(request.headers_mut());
    // A browser that sends its token as a subprotocol must offer another, and get that back. It changes no message.
    let protocol =
        websocket::protocols(request.headers()).next().and_then(|name| HeaderValue::from_str(name).ok());
    Handshake::new(request, protocol).map(Some)
}

/// Each chunk of `watch` has whole events.
pub fn upgrade(handshake: Handshake, watch: Answer) -> Answer {
    let (mut parts, body) = watch.into_parts();
    let is_json = parts.headers.remove(CONTENT_TYPE).is_some_and(|media| media == "application/json");
    let take_event = if is_json { take_line } else { take_frame };
    let events = body.into_data_stream().map_ok(move |mut chunk| {
        stream::iter(std::iter::from_fn(move || (!chunk.is_empty()).then(|| take_event(&mut chunk))))
    });
    let mut answer = handshake.accept(events.try_flatten());
    answer.headers_mut().extend(parts.headers);
    answer
}

fn take_line(chunk: &mut Bytes) -> Result<Message, BoxError> {
    let end = chunk.iter().position(|byte| *byte == b'\n').ok_or("an event has no end")?;
    Ok(Message::Text(chunk.split_to(end + 1).try_into()?))
}

fn take_frame(chunk: &mut Bytes) -> Result<Message, BoxError> {
    let length = chunk.try_get_u32()? as usize;
    if length > chunk.len() {
        return Err("an event is cut off".into());
    }
    Ok(Message::Binary(chunk.split_to(length)))
}
