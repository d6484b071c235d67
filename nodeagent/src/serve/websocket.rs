//! Translates kubectl's WebSocket protocols to SPDY, which every runtime speaks (KEP-4006).
//!
//! `v5.channel.k8s.io` can close stdin, which a runtime's `v4` over WebSocket cannot. Port-forward is SPDY inside of messages.

use futures::stream::{SplitSink, SplitStream};
use futures::{SinkExt, StreamExt};
use http::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE};
use http::{HeaderMap, HeaderValue};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, ReadHalf, WriteHalf};
use tokio::sync::Semaphore;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Message, Role, WebSocketConfig};

use super::spdy::{self, Frame};
use crate::limits::{STREAM_BUFFER_BYTES, STREAM_LINGER, STREAM_MESSAGE_BYTES};
use crate::runtime::Streams;

/// The first byte of a message is its channel. This one closes the channel that the second byte names.
const CLOSE: u8 = 255;
const STDIN: u8 = 0;
const STATUS: u8 = 3;
const RESIZE: u8 = 4;

type Io = TokioIo<Upgraded>;
type ToClient = SplitSink<WebSocketStream<Io>, Message>;
type FromRuntime = BufReader<ReadHalf<Io>>;

#[derive(Clone, Copy)]
pub(super) enum Protocol {
    Channels(Streams),
    PortForward,
}

impl Protocol {
    /// Its name over WebSocket, and its name over SPDY.
    fn names(self) -> [&'static str; 2] {
        match self {
            Self::Channels(_) => ["v5.channel.k8s.io", "v4.channel.k8s.io"],
            Self::PortForward => ["SPDY/3.1+portforward.k8s.io", "portforward.k8s.io"],
        }
    }

    /// The headers of the response, if the request offers this protocol.
    pub fn accept(self, request: &HeaderMap) -> Option<HeaderMap> {
        let [name, _] = self.names();
        let offered = request.get_all(SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|value| value.to_str().ok());
        offered.flat_map(|list| list.split(',')).find(|offer| offer.trim() == name)?;
        let mut headers = upgrade("websocket");
        headers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(name));
        headers.insert(
            SEC_WEBSOCKET_ACCEPT,
            derive_accept_key(request.get(SEC_WEBSOCKET_KEY)?.as_bytes()).parse().ok()?,
        );
        Some(headers)
    }

    /// The headers of the request to the runtime.
    pub fn spdy_headers(self) -> HeaderMap {
        let mut headers = upgrade("SPDY/3.1");
        headers.insert("x-stream-protocol-version", HeaderValue::from_static(self.names()[1]));
        headers
    }

    pub async fn translate(self, client: Io, mut runtime: Io) -> Result<(), Error> {
        let config = WebSocketConfig::default()
            .read_buffer_size(STREAM_BUFFER_BYTES)
            .max_write_buffer_size(STREAM_MESSAGE_BYTES)
            .max_frame_size(Some(STREAM_MESSAGE_BYTES))
            .max_message_size(Some(STREAM_MESSAGE_BYTES));
        let (mut to_client, from_client) =
            WebSocketStream::from_raw_socket(client, Role::Server, Some(config)).await.split();
        let (streams, replies) = (self.streams(), Semaphore::new(0));
        runtime.write_all(&spdy::open(&streams)?).await?;
        // An empty message on the first output tells the client that the session has begun.
        if let Some((first, _)) = streams.iter().find(|(id, _)| *id != stream_of(STDIN)) {
            to_client.send(message(*first, &[])).await?;
        }
        let (from_runtime, to_runtime) = tokio::io::split(runtime);
        let from_runtime = BufReader::with_capacity(STREAM_BUFFER_BYTES, from_runtime);
        let input = async {
            // The runtime drops data for a stream that it has not accepted yet.
            let _accepted = replies.acquire_many(streams.len() as u32).await;
            self.send_input(from_client, to_runtime).await
        };
        let output = async {
            let sent = match self {
                Self::Channels(_) => send_channels(from_runtime, &mut to_client, &replies).await,
                Self::PortForward => send_bytes(from_runtime, &mut to_client).await,
            };
            replies.close();
            // After a normal close without a status, kubectl reports that the command has succeeded.
            let code = if sent.is_ok() { CloseCode::Normal } else { CloseCode::Error };
            to_client.send(Message::Close(Some(CloseFrame { code, reason: "".into() }))).await?;
            tokio::time::sleep(STREAM_LINGER).await;
            sent
        };
        tokio::select! {
            result = input => result,
            result = output => result,
        }
    }

    /// The id and the type of each SPDY stream that we open.
    fn streams(self) -> Vec<(u32, &'static str)> {
        let Self::Channels(Streams { stdin, stdout, stderr, tty }) = self else { return Vec::new() };
        let channels =
            [("stdin", stdin), ("stdout", stdout), ("stderr", stderr), ("error", true), ("resize", tty)];
        (0..=RESIZE)
            .zip(channels)
            .filter(|(_, (_, is_open))| *is_open)
            .map(|(channel, (name, _))| (stream_of(channel), name))
            .collect()
    }

    async fn send_input(
        self,
        mut client: SplitStream<WebSocketStream<Io>>,
        mut runtime: WriteHalf<Io>,
    ) -> Result<(), Error> {
        while let Some(message) = client.next().await.transpose()? {
            let bytes = match (self, message) {
                (Self::PortForward, Message::Binary(bytes)) => bytes.into(),
                // Pings keep the runtime's idle timeout away, as those of a SPDY client do.
                (Self::Channels(_), Message::Ping(_)) => spdy::ping(),
                (Self::Channels(_), message @ (Message::Binary(_) | Message::Text(_))) => {
                    match &*message.into_data() {
                        [CLOSE, channel @ (STDIN | RESIZE)] => spdy::finish(stream_of(*channel)),
                        [channel @ (STDIN | RESIZE), bytes @ ..] => spdy::data(stream_of(*channel), bytes),
                        _ => continue,
                    }
                }
                _ => continue,
            };
            // A command may end without reading its input. Its output and its status must still arrive.
            runtime.write_all(&bytes).await.ok();
        }
        Ok(())
    }
}

async fn send_channels(
    mut runtime: FromRuntime,
    client: &mut ToClient,
    replies: &Semaphore,
) -> Result<(), Error> {
    let mut has_status = false;
    loop {
        match spdy::read(&mut runtime).await {
            Ok(Frame::Data { stream, bytes }) if !bytes.is_empty() => {
                has_status |= stream == stream_of(STATUS);
                client.send(message(stream, &bytes)).await?;
            }
            Ok(Frame::Reply) => replies.add_permits(1),
            Ok(Frame::Data { .. } | Frame::Other) => {}
            Ok(Frame::GoAway) | Err(_) => {
                return if has_status { Ok(()) } else { Err(Error::ConnectionClosed) };
            }
        }
    }
}

async fn send_bytes(mut runtime: FromRuntime, client: &mut ToClient) -> Result<(), Error> {
    loop {
        let bytes = runtime.fill_buf().await?.to_vec();
        if bytes.is_empty() {
            return Ok(());
        }
        runtime.consume(bytes.len());
        client.send(Message::binary(bytes)).await?;
    }
}

/// A client's streams have odd ids.
fn stream_of(channel: u8) -> u32 {
    2 * u32::from(channel) + 1
}

fn message(stream: u32, bytes: &[u8]) -> Message {
    Message::binary([&[(stream / 2) as u8], bytes].concat())
}

fn upgrade(protocol: &'static str) -> HeaderMap {
    HeaderMap::from_iter([
        (CONNECTION, HeaderValue::from_static("Upgrade")),
        (UPGRADE, HeaderValue::from_static(protocol)),
    ])
}
