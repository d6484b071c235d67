//! Carries one connection in a gRPC stream to a Konnectivity server.
//!
//! Source: sigs.k8s.io/apiserver-network-proxy, `client.proto` (names and numbers).

use std::io;

use bytes::Bytes;
use futures::{StreamExt, stream};
use http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncWriteExt, DuplexStream};
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::ReaderStream;
use tonic::transport::Endpoint;
use tonic::{Request, Streaming};
use tonic_prost::ProstCodec;

use super::Stream;
use crate::limits;

const BUFFER_BYTES: usize = 32 * 1024;
const CLOSE_REQUEST: i32 = 2;
const CLOSE_RESPONSE: i32 = 3;
const DATA: i32 = 4;

#[derive(prost::Message)]
pub(super) struct Packet {
    /// Zero for a dial request.
    #[prost(int32, tag = "1")]
    pub kind: i32,
    #[prost(message, optional, tag = "2")]
    pub dial: Option<Dial>,
    #[prost(message, optional, tag = "3")]
    pub dialed: Option<Dialed>,
    #[prost(message, optional, tag = "4")]
    pub data: Option<Data>,
    /// Has only the id.
    #[prost(message, optional, tag = "5")]
    pub close: Option<Data>,
}

#[derive(prost::Message)]
pub(super) struct Dial {
    #[prost(string, tag = "1")]
    protocol: String,
    #[prost(string, tag = "2")]
    pub address: String,
    #[prost(int64, tag = "3")]
    random: i64,
}

#[derive(prost::Message)]
pub(super) struct Dialed {
    #[prost(string, tag = "1")]
    pub error: String,
    #[prost(int64, tag = "2")]
    pub id: i64,
}

#[derive(prost::Message)]
pub(super) struct Data {
    #[prost(int64, tag = "1")]
    pub id: i64,
    #[prost(bytes = "bytes", tag = "3")]
    bytes: Bytes,
}

pub async fn dial(socket: UnixStream, address: &str) -> io::Result<Stream> {
    let mut socket = Some(TokioIo::new(socket));
    let once = tower::service_fn(move |_| std::future::ready(socket.take().ok_or("the connection was lost")));
    let mut client =
        tonic::client::Grpc::new(Endpoint::from_static("http://localhost").connect_with_connector_lazy(once));
    client.ready().await.map_err(io::Error::other)?;

    let dial = Some(Dial {
        protocol: "tcp".into(),
        address: address.into(),
        random: rand::random_range(1..i64::MAX),
    });
    let (outgoing, queued) = mpsc::channel(1);
    let packets = stream::iter([Packet { dial, ..Packet::default() }]).chain(ReceiverStream::new(queued));
    let path = PathAndQuery::from_static("/ProxyService/Proxy");
    let call = client.streaming(Request::new(packets), path, ProstCodec::<Packet, Packet>::default());
    let mut incoming = call.await.map_err(io::Error::other)?.into_inner();
    let first = incoming.message().await.map_err(io::Error::other)?;
    let Dialed { error, id } =
        first.and_then(|it| it.dialed).ok_or_else(|| io::Error::other("dial closed"))?;
    if !error.is_empty() {
        return Err(io::Error::other(error));
    }
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    balsa_base::task::spawn(relay(id, far, incoming, outgoing));
    Ok(Box::new(near))
}

/// Ends when either side closes. The protocol cannot close only one direction.
async fn relay(
    id: i64,
    local: DuplexStream,
    mut incoming: Streaming<Packet>,
    outgoing: mpsc::Sender<Packet>,
) {
    let (reader, mut writer) = tokio::io::split(local);
    let send = async {
        let mut chunks = ReaderStream::with_capacity(reader, BUFFER_BYTES);
        while let Some(Ok(bytes)) = chunks.next().await {
            outgoing
                .send(Packet { kind: DATA, data: Some(Data { id, bytes }), ..Packet::default() })
                .await
                .ok()?;
        }
        let close = Some(Data { id, ..Data::default() });
        outgoing.send(Packet { kind: CLOSE_REQUEST, close, ..Packet::default() }).await.ok()?;
        // The server gets this long to confirm.
        tokio::time::sleep(limits::UPSTREAM_CONNECT_TIMEOUT).await;
        Some(())
    };
    let receive = async {
        while let Ok(Some(packet)) = incoming.message().await
            && packet.kind != CLOSE_RESPONSE
        {
            // If the local side has gone, `send` tells the server.
            writer.write_all(&packet.data.unwrap_or_default().bytes).await.ok();
        }
    };
    tokio::select! {
        _ = send => {}
        () = receive => {}
    }
}
