//! Reads the events of a watch, over HTTP/1.1, HTTP/2 or a WebSocket.

use anyhow::{Context, Result, bail};
use bytes::{Buf, Bytes, BytesMut};
use futures::StreamExt;
use http::HeaderValue;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use prost::Message as _;
use serde_json::Value;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::client::{Client, PROTOBUF, Reply, Request};
use super::{limits, protobuf};

/// Stands among the headers of a reply, so that text and binary messages are told apart.
const MESSAGE_TYPE: &str = "websocket-message-type";

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Event {
    #[prost(string, tag = "1")]
    pub kind: String,
    #[prost(message, required, tag = "2")]
    object: Embedded,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Embedded {
    #[prost(bytes = "bytes", tag = "1")]
    encoded: Bytes,
}

impl Event {
    pub fn resource_version(&self) -> Option<String> {
        let version = match protobuf::read(&self.object.encoded, &|_| false) {
            Some(envelope) => envelope.pointer("/2/1/6")?.clone(),
            None => {
                serde_json::from_slice::<Value>(&self.object.encoded).ok()?["metadata"]["resourceVersion"]
                    .take()
            }
        };
        version.as_str().map(str::to_owned)
    }

    fn parse(frame: Bytes, is_protobuf: bool) -> Result<Self> {
        if is_protobuf {
            return Self::decode(frame).context("an event is not protobuf");
        }
        let event: Value = serde_json::from_slice(&frame).context("an event is not JSON")?;
        let kind = event["type"].as_str().context("an event has no type")?.to_owned();
        Ok(Self { kind, object: Embedded { encoded: event["object"].to_string().into() } })
    }
}

/// The reply's body is the object of the last event.
pub(super) async fn read(
    client: &Client,
    request: &Request,
    transport: &str,
    is_last: impl Fn(&Event) -> bool,
) -> Result<Reply> {
    let mut response = client.open(request, transport).await?;
    let code = response.status().as_u16();
    let mut reply = Reply { code, headers: response.headers().clone(), ..Reply::default() };
    let is_protobuf = request.accept == PROTOBUF;
    let mut frames = match code {
        101 => {
            let stream = TokioIo::new(hyper::upgrade::on(&mut response).await?);
            Frames::Messages(Box::new(WebSocketStream::from_raw_socket(stream, Role::Client, None).await))
        }
        200 => Frames::Body { body: response.into_body(), unread: BytesMut::new(), is_protobuf },
        _ => return Reply::read(response).await,
    };
    while reply.events.len() < limits::WATCH_EVENTS {
        let event = Event::parse(frames.next(&mut reply).await?, is_protobuf)?;
        let has_ended = is_last(&event) || event.kind == "ERROR";
        reply.events.push(event.kind);
        if has_ended {
            return Ok(Reply { body: event.object.encoded, ..reply });
        }
    }
    bail!("the last event did not come")
}

enum Frames {
    Messages(Box<WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>>),
    Body { body: Incoming, unread: BytesMut, is_protobuf: bool },
}

impl Frames {
    async fn next(&mut self, reply: &mut Reply) -> Result<Bytes> {
        match self {
            Self::Messages(socket) => {
                let message = socket.next().await.context("the watch ended early")??;
                let kind = if matches!(message, Message::Text(_)) { "text" } else { "binary" };
                reply.headers.insert(MESSAGE_TYPE, HeaderValue::from_static(kind));
                Ok(message.into_data())
            }
            Self::Body { body, unread, is_protobuf } => loop {
                if let Some(frame) = if *is_protobuf { split_counted(unread) } else { split_line(unread) } {
                    return Ok(frame.freeze());
                }
                let part = body.frame().await.context("the watch ended early")??;
                unread.extend_from_slice(&part.into_data().unwrap_or_default());
                if unread.len() > limits::ANSWER_BYTES {
                    bail!("an event does not end");
                }
            },
        }
    }
}

fn split_line(unread: &mut BytesMut) -> Option<BytesMut> {
    let end = unread.iter().position(|byte| *byte == b'\n')?;
    Some(unread.split_to(end + 1))
}

fn split_counted(unread: &mut BytesMut) -> Option<BytesMut> {
    let (length, rest) = unread.split_first_chunk::<4>()?;
    let length = u32::from_be_bytes(*length) as usize;
    if rest.len() < length {
        return None;
    }
    unread.advance(4);
    Some(unread.split_to(length))
}
