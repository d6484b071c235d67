//! A stream that fails when no byte has moved in either direction for some time. One task must drive both directions.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

pub struct IdleLimit<S> {
    stream: S,
    limit: Duration,
    extensions: Extensions,
    last_traffic: Instant,
    timer: Pin<Box<Sleep>>,
}

/// The further silence that the requests on a connection may need, such as a long poll. The longest one counts.
#[derive(Clone, Default)]
pub struct Extensions(Arc<Mutex<Vec<Weak<Duration>>>>);

/// Counts until it is dropped.
pub type Extension = Arc<Duration>;

impl Extensions {
    pub fn add(&self, silence: Duration) -> Extension {
        let extension = Arc::new(silence);
        let mut all = self.0.lock();
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&extension));
        extension
    }

    fn longest(&self) -> Duration {
        self.0.lock().iter().filter_map(Weak::upgrade).map(|silence| *silence).max().unwrap_or_default()
    }
}

impl<S> IdleLimit<S> {
    pub fn new(stream: S, limit: Duration) -> Self {
        let timer = Box::pin(tokio::time::sleep(limit));
        Self { stream, limit, extensions: Extensions::default(), last_traffic: Instant::now(), timer }
    }

    pub fn extensions(&self) -> Extensions {
        self.extensions.clone()
    }

    fn check<T>(&mut self, context: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            self.last_traffic = Instant::now();
            self.timer.as_mut().reset(self.last_traffic + self.limit);
            return polled;
        }
        loop {
            ready!(self.timer.as_mut().poll(context));
            if self.last_traffic.elapsed() >= self.limit + self.extensions.longest() {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.timer.as_mut().reset(Instant::now() + self.limit);
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for IdleLimit<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.check(context, polled)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for IdleLimit<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.check(context, polled)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn writing_keeps_a_stream_open_and_silence_ends_it() {
        let (near, _far) = tokio::io::duplex(8);
        let mut stream = IdleLimit::new(near, Duration::from_secs(3));
        for _ in 0..4 {
            assert!(tokio::time::timeout(Duration::from_secs(2), stream.read_u8()).await.is_err());
            stream.write_u8(1).await.unwrap();
        }
        assert_eq!(stream.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test(start_paused = true)]
    async fn an_extension_counts_while_it_is_held() {
        let (near, _far) = tokio::io::duplex(8);
        let mut stream = IdleLimit::new(near, Duration::from_secs(3));
        let extension = stream.extensions().add(Duration::from_secs(100));
        assert!(tokio::time::timeout(Duration::from_secs(50), stream.read_u8()).await.is_err());
        drop(extension);
        assert!(tokio::time::timeout(Duration::from_secs(4), stream.read_u8()).await.unwrap().is_err());
    }
}
