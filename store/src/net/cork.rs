//! Sends all that a connection writes in one poll of its task with one system call.
//!
//! The HTTP/2 library flushes after every DATA frame of 256 bytes or more. Without this, each answer to a get, each event and each
//! 16 KiB of a list costs a write, a TCP segment and a wake-up of the client.
//!
//! Guaranteed: bytes keep their order, and none waits for a later poll unless the socket is full. At most [`CORK_BYTES`] are held.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::unconstrained;

use crate::limits::CORK_BYTES;

/// Returns the stream for the connection, and the driver that must run that connection.
pub fn corked<S>(stream: S) -> (Corked<S>, Driver<S>) {
    let shared = Arc::new(Mutex::new(Output { stream, held: Vec::new(), sent: 0, is_blocked: false }));
    (Corked(shared.clone()), Driver(shared))
}

/// A stream whose flush does nothing. The lock is never contended: both halves live in one task.
pub struct Corked<S>(Arc<Mutex<Output<S>>>);

pub struct Driver<S>(Arc<Mutex<Output<S>>>);

struct Output<S> {
    stream: S,
    held: Vec<u8>,
    /// The stream has taken this many of the held bytes.
    sent: usize,
    /// The connection waits for room.
    is_blocked: bool,
}

impl<S: AsyncWrite + Unpin> Driver<S> {
    /// Runs `connection` to its end, and sends what it wrote after each poll. Returns early if the stream fails.
    pub async fn run<T>(self, connection: impl Future<Output = T>) -> io::Result<T> {
        let mut connection = pin!(connection);
        let outcome = poll_fn(|cx| {
            if let Poll::Ready(outcome) = connection.as_mut().poll(cx) {
                return Poll::Ready(io::Result::Ok(outcome));
            }
            let mut output = self.0.lock();
            // A busy connection has used up its task's budget, and must send all the same.
            ready!(pin!(unconstrained(poll_fn(|cx| output.poll_send(cx)))).poll(cx))?;
            // An idle connection holds no buffer.
            output.held = Vec::new();
            if std::mem::take(&mut output.is_blocked) {
                cx.waker().wake_by_ref();
            }
            Poll::Pending
        })
        .await?;
        // A connection that ends in order has shut the stream down, which sends everything. One that failed gets one try, so
        // that a client which does not read cannot keep the task.
        drop(poll_fn(|cx| Poll::Ready(self.0.lock().poll_send(cx))).await);
        Ok(outcome)
    }
}

impl<S: AsyncWrite + Unpin> Output<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.held.is_empty() {
            return Poll::Ready(Ok(()));
        }
        while self.sent < self.held.len() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.held[self.sent..]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                taken => self.sent += taken,
            }
        }
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.held.clear();
        self.sent = 0;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Corked<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let output = &mut *self.0.lock();
        if output.held.len() == CORK_BYTES {
            output.is_blocked = true;
            ready!(output.poll_send(cx))?;
            output.is_blocked = false;
        }
        let before = output.held.len();
        if parts.iter().any(|part| part.len() >= CORK_BYTES / 16) {
            // A whole frame is seldom alone, and growing step by step would copy it again and again.
            output.held.reserve_exact(CORK_BYTES - before);
        }
        for part in parts {
            let room = CORK_BYTES - output.held.len();
            output.held.extend_from_slice(&part[..part.len().min(room)]);
        }
        Poll::Ready(Ok(output.held.len() - before))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let output = &mut *self.0.lock();
        output.is_blocked = true;
        ready!(output.poll_send(cx))?;
        output.is_blocked = false;
        Pin::new(&mut output.stream).poll_shutdown(cx)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Corked<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(cx, buffer)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn flushes_of_one_poll_leave_together_at_its_end() {
        let (ours, mut theirs) = duplex(100);
        let (mut stream, driver) = corked(ours);
        let seen = Mutex::new(&mut theirs);
        let connection = async {
            for part in [b"a", b"b"] {
                stream.write_all(part).await.unwrap();
                stream.flush().await.unwrap();
            }
            assert!(seen.lock().read_u8().now_or_never().is_none());
            std::future::pending::<()>().await;
        };
        assert!(driver.run(connection).now_or_never().is_none());
        assert_eq!(theirs.read_u16().await.unwrap().to_be_bytes(), *b"ab");
    }

    #[tokio::test]
    async fn a_slow_reader_gets_everything_and_holds_the_writer_back() {
        let (ours, mut theirs) = duplex(1000);
        let (mut stream, driver) = corked(ours);
        let bytes: Vec<u8> = (0..3 * CORK_BYTES + 7).map(|at| (at % 251) as u8).collect();
        let output = driver.0.clone();
        let mut writing = Box::pin(driver.run(async {
            stream.write_all(&bytes).await?;
            stream.shutdown().await
        }));
        assert!(writing.as_mut().now_or_never().is_none());
        assert_eq!(output.lock().held.len(), CORK_BYTES);
        let mut read = Vec::new();
        let (written, _) = tokio::join!(writing, theirs.read_to_end(&mut read));
        written.unwrap().unwrap();
        assert_eq!(read, bytes);
    }
}
