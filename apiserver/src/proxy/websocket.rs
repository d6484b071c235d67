//! Logs over WebSocket, for browsers: the kubelet's answer as messages, binary or base64, as the stock server sends them.
//! An empty message comes first. What the client sends is not looked at, but for pings and its wish to close (RFC 6455).

use balsa_schema::error::ApiError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::{BufMut, Bytes, BytesMut};
use futures::StreamExt;
use http::header::{
    CONNECTION, HeaderName, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_EXTENSIONS, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use sha1::{Digest, Sha1};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;

use super::target::Upstream;
use super::upstream;
use crate::body::{self, Answer, BoxError};
use crate::limits;
use crate::outbound::headers::onward_headers;
use crate::outbound::kubelets::Kubelets;

/// Proves to the client that its request was understood (RFC 6455 §1.3).
const ACCEPT_SALT: &str = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const BASE64: &str = "base64.binary.k8s.io";
const PROTOCOLS: &[&str] = &["binary.k8s.io", BASE64];

const TEXT: u8 = 1;
const BINARY: u8 = 2;
const CLOSE: u8 = 8;
const PING: u8 = 9;
const PONG: u8 = 10;
/// The end that is no error.
const NORMAL_CLOSURE: [u8; 2] = 1000_u16.to_be_bytes();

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
    let accept = STANDARD.encode(Sha1::digest([key.as_bytes(), ACCEPT_SALT.as_bytes()].concat()));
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
    let opcode = if protocol == Some(BASE64) { TEXT } else { BINARY };
    let open = request.extensions().clone();
    tokio::spawn(async move {
        // The request's audit events and its share of the connections end with it.
        let _open = open;
        if let Err(error) = send(hyper::upgrade::on(request), answered.into_body(), opcode).await {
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

async fn send(client: OnUpgrade, logs: Incoming, opcode: u8) -> Result<(), BoxError> {
    let (reader, mut writer) = tokio::io::split(TokioIo::new(client.await?));
    let (replies, mut replied) = mpsc::channel(1);
    let listener = tokio::spawn(listen(reader, replies));
    let mut logs = logs.into_data_stream();
    writer.write_all(&frame(opcode, b"")).await?;
    loop {
        let out = tokio::select! {
            reply = replied.recv() => match reply {
                Some(payload) => frame(PONG, &payload),
                None => break,
            },
            chunk = logs.next() => match chunk {
                Some(chunk) if opcode == TEXT => frame(opcode, STANDARD.encode(chunk?).as_bytes()),
                Some(chunk) => frame(opcode, &chunk?),
                None => break,
            },
        };
        writer.write_all(&out).await?;
    }
    listener.abort();
    writer.write_all(&frame(CLOSE, &NORMAL_CLOSURE)).await?;
    writer.shutdown().await?;
    Ok(())
}

/// Hands on the payloads of pings; ends when the client does.
async fn listen(mut client: impl AsyncRead + Unpin, replies: mpsc::Sender<Vec<u8>>) -> std::io::Result<()> {
    loop {
        let opcode = client.read_u8().await? & 0x0f;
        let second = client.read_u8().await?;
        let length = match second & 0x7f {
            126 => u64::from(client.read_u16().await?),
            127 => client.read_u64().await?,
            short => u64::from(short),
        };
        let mut mask = [0; 4];
        if second & 0x80 != 0 {
            client.read_exact(&mut mask).await?;
        }
        if opcode == CLOSE {
            return Ok(());
        }
        if opcode != PING || length > limits::WEBSOCKET_CONTROL_BYTES as u64 {
            tokio::io::copy(&mut (&mut client).take(length), &mut tokio::io::sink()).await?;
            continue;
        }
        let mut payload = vec![0; length as usize];
        client.read_exact(&mut payload).await?;
        payload.iter_mut().zip(mask.iter().cycle()).for_each(|(byte, mask)| *byte ^= mask);
        if replies.send(payload).await.is_err() {
            return Ok(());
        }
    }
}

/// One whole message, unmasked as servers send it.
fn frame(opcode: u8, payload: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(payload.len() + 10);
    out.put_u8(0x80 | opcode);
    match payload.len() {
        length @ 0..=125 => out.put_u8(length as u8),
        length @ 126..=0xffff => {
            out.put_u8(126);
            out.put_u16(length as u16);
        }
        length => {
            out.put_u8(127);
            out.put_u64(length as u64);
        }
    }
    out.put_slice(payload);
    out.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_take_as_many_bytes_as_they_need() {
        for (length, head) in [(0, 2), (125, 2), (126, 4), (65_535, 4), (65_536, 10)] {
            assert_eq!(frame(BINARY, &vec![0; length]).len(), length + head, "{length}");
        }
    }

    /// Masked, as clients send: a text that nobody reads, a ping, and the end.
    #[tokio::test]
    async fn pings_are_answered_until_the_client_closes() {
        let sent: &[u8] = &[
            0x81,
            0x83,
            1,
            2,
            3,
            4,
            9,
            9,
            9, // text
            0x89,
            0x82,
            1,
            2,
            3,
            4,
            b'h' ^ 1,
            b'i' ^ 2, // ping "hi"
            0x88,
            0x80,
            1,
            2,
            3,
            4, // close
            0x89,
            0x80,
            1,
            2,
            3,
            4,
        ];
        let (replies, mut replied) = mpsc::channel(4);
        listen(sent, replies).await.expect("a clean end");
        assert_eq!(replied.recv().await.as_deref(), Some(&b"hi"[..]));
        assert_eq!(replied.recv().await, None);
    }
}
