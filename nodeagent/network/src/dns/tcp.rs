//! DNS over TCP (RFC 7766). hickory's own listener takes any number of connections, so one pod could use up the agent's files.

use std::io;
use std::net::SocketAddr;

use balsa_base::listener::{Accepted, Connections, Limited, Limits};
use futures::StreamExt;
use hickory_proto::op::MessageType;
use hickory_server::net::BufDnsStreamHandle;
use hickory_server::net::runtime::TokioTime;
use hickory_server::net::xfer::Protocol;
use hickory_server::server::{Request, RequestHandler, ResponseHandle};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::limits::DNS_TCP_TIMEOUT;

/// Dropping the future closes all connections.
pub async fn serve(listener: TcpListener, handler: impl RequestHandler + Clone) {
    let (connections, mut tasks) = (Connections::new(Limits::FEW_CLIENTS), JoinSet::new());
    loop {
        let Accepted { mut stream, address, peer } = connections.accept(&listener).await;
        let handler = handler.clone();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(async move {
            while answer(&mut stream, address, &handler).await.is_ok() {
                peer.heard();
            }
        });
    }
}

async fn answer(
    stream: &mut Limited<TcpStream>,
    client: SocketAddr,
    handler: &impl RequestHandler,
) -> io::Result<()> {
    let read = async {
        let mut query = vec![0; usize::from(stream.read_u16().await?)];
        stream.read_exact(&mut query).await.map(|_| query)
    };
    let query = timeout(DNS_TCP_TIMEOUT, read).await??;
    let request = Request::from_bytes(query, client, Protocol::Tcp).map_err(io::Error::other)?;
    if request.metadata.message_type == MessageType::Response {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let (sender, mut answers) = BufDnsStreamHandle::new(client);
    handler
        .handle_request::<_, TokioTime>(&request, ResponseHandle::new(client, sender, Protocol::Tcp))
        .await;
    let (answer, _) = answers.next().await.ok_or(io::ErrorKind::InvalidData)?.into_parts();
    let length = u16::try_from(answer.len()).map_err(io::Error::other)?;
    timeout(DNS_TCP_TIMEOUT, stream.write_all(&[&length.to_be_bytes()[..], &answer].concat())).await?
}
