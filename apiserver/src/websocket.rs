//! Answers a request with a stream of WebSocket messages (RFC 6455).
//!
//! Of what the client sends, only pings and its wish to close count.

use balsa_schema::error::ApiError;
use futures::{SinkExt, Stream, StreamExt};
use http::header::{
    CONNECTION, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use http::{Extensions, HeaderMap, Request, StatusCode};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Message, Role, WebSocketConfig};

use crate::body::{self, Answer, BoxError};
use crate::limits;

pub fn is_asked(headers: &HeaderMap) -> bool {
    headers.get(UPGRADE).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// The subprotocols that the client offers, in its order.
pub fn protocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let given = headers.get_all(SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|value| value.to_str().ok());
    given.flat_map(|value| value.split(',')).map(str::trim)
}

/// A valid request for a WebSocket.
pub(crate) struct Handshake {
    accept: HeaderValue,
    protocol: Option<HeaderValue>,
    upgrade: OnUpgrade,
    /// The request's metric, its audit events and its share of the connections end when this is dropped.
    open: Extensions,
}

impl Handshake {
    pub fn new<B>(request: &Request<B>, protocol: Option<HeaderValue>) -> Result<Handshake, ApiError> {
        let key = request.headers().get(SEC_WEBSOCKET_KEY);
        let key = key.ok_or_else(|| ApiError::bad_request("missing WebSocket key"))?;
        let accept = derive_accept_key(key.as_bytes()).try_into().expect("base64 is visible ASCII");
        let mut open = request.extensions().clone();
        let upgrade = open.remove().ok_or_else(|| ApiError::bad_request("a WebSocket needs HTTP/1.1"))?;
        Ok(Handshake { accept, protocol, upgrade, open })
    }

    /// Returns the response with 101. The messages follow it, until they end or the client leaves.
    pub fn accept(self, messages: impl Stream<Item = Result<Message, BoxError>> + Send + 'static) -> Answer {
        let Handshake { accept, protocol, upgrade, open } = self;
        balsa_base::task::spawn(async move {
            let _open = open;
            let Ok(client) = upgrade.await else { return };
            if let Err(error) = send(TokioIo::new(client), Box::pin(messages)).await {
                tracing::debug!(error, "a WebSocket ended");
            }
        });
        let mut answer = Answer::new(body::full(""));
        *answer.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        let headers = answer.headers_mut();
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
        headers.extend(protocol.map(|protocol| (SEC_WEBSOCKET_PROTOCOL, protocol)));
        answer
    }
}

async fn send(
    client: impl AsyncRead + AsyncWrite + Unpin,
    mut messages: impl Stream<Item = Result<Message, BoxError>> + Unpin,
) -> Result<(), BoxError> {
    let most = limits::WEBSOCKET_MESSAGE_BYTES;
    let config = WebSocketConfig::default()
        .read_buffer_size(limits::WEBSOCKET_CONTROL_BYTES)
        .max_frame_size(Some(most))
        .max_message_size(Some(most));
    let mut socket = WebSocketStream::from_raw_socket(client, Role::Server, Some(config)).await;
    loop {
        tokio::select! {
            received = socket.next() => match received {
                // Replies must not pile up for a client that sends pings and does not read.
                Some(Ok(_)) => socket.flush().await?,
                Some(Err(error)) => {
                    let code = if matches!(error, Error::Capacity(_)) { CloseCode::Size } else { CloseCode::Protocol };
                    socket.close(Some(CloseFrame { code, reason: "".into() })).await.ok();
                    return Err(error.into());
                }
                None => break,
            },
            message = messages.next() => match message {
                Some(message) => socket.send(message?).await?,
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
            let server = tokio::spawn(send(ours, futures::stream::pending()));
            let mut client = WebSocketStream::from_raw_socket(theirs, Role::Client, None).await;
            for message in [Message::text("ignored"), Message::Ping("hi".into()), last.clone()] {
                client.send(message).await.unwrap();
            }
            assert_eq!(client.next().await.unwrap().unwrap(), Message::Pong("hi".into()));
            let Message::Close(frame) = client.next().await.unwrap().unwrap() else {
                panic!("no close frame")
            };
            assert_eq!(frame.map(|frame| frame.code), (!last.is_close()).then_some(CloseCode::Size));
            assert_eq!(server.await.unwrap().is_ok(), last.is_close());
        }
    }
}
