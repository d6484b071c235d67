//! A stream whose reads and writes fail once it is displaced or its first request is late.
//!
//! The limit is in the stream and not in the task that serves it, so it also covers connections that were upgraded.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;

use super::Peer;

/// The state that a stream shares with its [`Peer`] and its pool.
#[derive(Default)]
pub(super) struct Signal {
    pub is_heard: AtomicBool,
    pub is_identified: AtomicBool,
    is_closed: AtomicBool,
    /// The two halves of a stream may be in different tasks.
    reader: AtomicWaker,
    writer: AtomicWaker,
}

impl Signal {
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.reader.wake();
        self.writer.wake();
    }
}

/// Counts against the limits of its port until it is dropped.
pub struct Limited<S> {
    stream: S,
    peer: Peer,
    /// `None` after the first request.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl<S> Limited<S> {
    pub(super) fn new(stream: S, peer: Peer, first_request: Duration) -> Self {
        Self { stream, peer, deadline: Some(Box::pin(tokio::time::sleep(first_request))) }
    }

    pub fn get_ref(&self) -> &S {
        &self.stream
    }

    /// Both errors have the kind `ConnectionReset`, which servers do not log as warnings: a flood must not fill the log.
    fn check(&mut self, cx: &mut Context<'_>, half: fn(&Signal) -> &AtomicWaker) -> io::Result<()> {
        let signal = &self.peer.signal;
        half(signal).register(cx.waker());
        if signal.is_closed.load(Ordering::Acquire) {
            return Err(io::Error::new(io::ErrorKind::ConnectionReset, "the peer has too many connections"));
        }
        let Some(deadline) = &mut self.deadline else { return Ok(()) };
        if signal.is_heard.load(Ordering::Relaxed) {
            self.deadline = None;
        } else if deadline.as_mut().poll(cx).is_ready() {
            return Err(io::Error::new(io::ErrorKind::ConnectionReset, "the peer sent no request in time"));
        }
        Ok(())
    }
}

impl<S> Drop for Limited<S> {
    fn drop(&mut self) {
        self.peer.leave();
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Limited<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx, |signal| &signal.reader)?;
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Limited<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check(cx, |signal| &signal.writer)?;
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check(cx, |signal| &signal.writer)?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
