//! Logs over WebSocket, for browsers: the kubelet's answer as messages, binary or base64, as the stock server sends them.
//! An empty message comes first. What the client sends is not looked at, but for pings and its wish to close (RFC 6455).

use balsa_schema::error::ApiError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::{SinkExt, Stream, StreamExt};
use http::header::{
    CONNECTION, HeaderName, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_EXTENSIONS, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Message, Role, WebSocketConfig};

use super::target::Upstream;
use super::upstream;
use crate::body::{self, Answer, BoxError};
use crate::limits;
use crate::outbound::headers::onward_headers;
use crate::outbound::kubelets::Kubelets;

const BASE64: &str = "base64.binary.k8s.io";
const PROTOCOLS: &[&str] = &["binary.k8s.io", BASE64];

pub fn is_asked(headers: &HeaderMap) -> bool {
    headers.get(UPGRADE).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

pub async fn logs(
    kubelets: &Kubelets,
    upstream: Upstream,
    request: Request<Incoming>,
) -> Result<Answer, ApiError> {
    let headers = request.headers();
    let key = headers.get(SEC_WEBSOCKET_KEY).ok_or_else(|| ApiError::bad_request("missing WebSocket key"))?;
    let accept = derive_accept_key(key.as_bytes());
    let protocol = protocol(headers)?;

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

    let mut answer = body::respond(StatusCode::SWITCHING_PROTOCOLS, "", "");
    let headers = answer.headers_mut();
    headers.clear();
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(SEC_WEBSOCKET_ACCEPT, HeaderValue::from_str(&accept).expect("base64 is visible ASCII"));
    if let Some(protocol) = protocol {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(protocol));
    }
    let open = request.extensions().clone();
    balsa_base::task::spawn(async move {
        // The request's audit events and its share of the connections end with it.
        let _open = open;
        let Ok(client) = hyper::upgrade::on(request).await else { return };
        let logs = answered.into_body().into_data_stream();
        if let Err(error) = send(TokioIo::new(client), logs, protocol == Some(BASE64)).await {
            tracing::debug!(error, "logs over WebSocket ended");
        }
    });
    Ok(answer)
}

/// The client's first choice that is known; None if it has none.
fn protocol(headers: &HeaderMap) -> Result<Option<&'static str>, ApiError> {
    let given = headers.get_all(SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|value| value.to_str().ok());
    let asked: Vec<&str> = given.flat_map(|value| value.split(',')).map(str::trim).collect();
    let known = asked.iter().find_map(|asked| PROTOCOLS.iter().find(|known| *known == asked).copied());
    if known.is_none() && !asked.is_empty() {
        let why = format!("requested protocol(s) are not supported: {asked:?}; supports {PROTOCOLS:?}");
        return Err(ApiError::new(403, "Forbidden", why, None));
    }
    Ok(known)
}

async fn send(
    client: impl AsyncRead + AsyncWrite + Unpin,
    mut logs: impl Stream<Item = hyper::Result<Bytes>> + Unpin,
    as_base64: bool,
) -> Result<(), BoxError> {
    let most = limits::WEBSOCKET_MESSAGE_BYTES;
    let config = WebSocketConfig::default()
        .read_buffer_size(limits::WEBSOCKET_CONTROL_BYTES)
        .max_frame_size(Some(most))
        .max_message_size(Some(most));
    let mut socket = WebSocketStream::from_raw_socket(client, Role::Server, Some(config)).await;
    let message =
        |chunk| if as_base64 { Message::text(STANDARD.encode(chunk)) } else { Message::Binary(chunk) };
    socket.send(message(Bytes::new())).await?;
    loop {
        tokio::select! {
            received = socket.next() => match received.transpose()? {
                // Replies must not pile up for a client that sends pings and does not read.
                Some(_) => socket.flush().await?,
                None => break,
            },
            chunk = logs.next() => match chunk {
                Some(chunk) => socket.send(message(chunk?)).await?,
                None => break socket.close(Some(CloseFrame { code: CloseCode::Normal, reason: "".into() })).await?,
            },
        }
    }
    Ok(socket.get_mut().shutdown().await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn pings_are_answered_until_the_client_closes_or_sends_too_much() {
        for last in [Message::Close(None), Message::binary(vec![0; limits::WEBSOCKET_MESSAGE_BYTES + 1])] {
            let (ours, theirs) = tokio::io::duplex(1 << 20);
            let server = tokio::spawn(send(ours, futures::stream::pending(), true));
            let mut client = WebSocketStream::from_raw_socket(theirs, Role::Client, None).await;
            for message in [Message::text("ignored"), Message::Ping("hi".into()), last.clone()] {
                client.send(message).await.unwrap();
            }
            assert_eq!(client.next().await.unwrap().unwrap(), Message::text(""));
            assert_eq!(client.next().await.unwrap().unwrap(), Message::Pong("hi".into()));
            assert_eq!(server.await.unwrap().is_ok(), last.is_close());
        }
    }
}
