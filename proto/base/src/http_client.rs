//! Speaks HTTP/1.1 as a client, over a stream that the caller has connected.

use hyper::body::Body;
use hyper::client::conn::http1;
pub use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

/// A task drives the connection until the sender and its last response are dropped, or until an upgrade takes the stream.
/// Errors of the connection reach the caller through its requests.
pub async fn handshake<B>(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> hyper::Result<SendRequest<B>>
where
    B: Body<Data: Send, Error: Into<Box<dyn std::error::Error + Send + Sync>>> + Send + 'static,
{
    // Boxed, so that hyper's client is compiled once for each type of body, and not for each type of stream as well.
    let stream: Box<dyn Stream> = Box::new(stream);
    let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    crate::task::spawn(connection.with_upgrades());
    Ok(sender)
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}
