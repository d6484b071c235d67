//! Carries request targets such as `/?ids=["a"]` through hyper, whose `Uri` cannot hold `"`, `<`, `>` or `` ` ``.
//!
//! ```text
//!  client ──► Masking ──► hyper ──► Originals::restore … hyper ──► Unmasking ──► backend
//! ```
//! hyper sees `_` in place of those characters. No length changes and hyper alone frames the messages, so a mistake here
//! cannot hide a request from the routing. HTTP/2 passes unchanged.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use http::Uri;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::limits::HEAD_BYTES;

const UNUSUAL: [char; 4] = ['"', '<', '>', '`'];

/// The path and query of a request, if its `Uri` has them only in escaped form.
#[derive(Clone)]
pub struct Verbatim(pub String);

pub fn masked(target: &str) -> String {
    target.replace(UNUSUAL, "_")
}

pub fn escaped(target: &str) -> String {
    UNUSUAL
        .iter()
        .fold(target.to_owned(), |text, letter| text.replace(*letter, &format!("%{:X}", *letter as u8)))
}

/// For each request that was read and is not yet served, its target if that was masked. hyper's buffer bounds them.
#[derive(Clone, Default)]
pub struct Originals(Arc<Mutex<VecDeque<Option<String>>>>);

impl Originals {
    /// Returns the path and query as they were sent. It must be called once for each request, in order.
    pub fn restore(&self, uri: &Uri) -> String {
        let seen = uri.path_and_query().map_or("", |it| it.as_str());
        let original = self.0.lock().pop_front().flatten().unwrap_or_default();
        let original = original.split('#').next().unwrap_or_default();
        // A target may begin with a scheme and host.
        let end = original.len().checked_sub(seen.len()).and_then(|start| original.get(start..));
        end.filter(|end| masked(end) == seen).unwrap_or(seen).to_owned()
    }
}

/// Follows the framing of HTTP/1 requests (RFC 9112 §6) to find their targets.
#[derive(Default)]
struct Scanner {
    expects: Line,
    line: Vec<u8>,
    spaces: usize,
    /// The bytes of a body or chunk that come before the next line.
    skip: u64,
    head: Head,
    originals: Originals,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Line {
    #[default]
    Request,
    Header,
    ChunkSize,
    Trailer,
    /// The rest is HTTP/2, a websocket, or something that hyper refuses.
    Nothing,
}

#[derive(Default)]
struct Head {
    body_bytes: u64,
    is_chunked: bool,
    is_websocket: bool,
}

impl Scanner {
    fn mask(&mut self, mut bytes: &mut [u8]) {
        while self.expects != Line::Nothing {
            let skipped = self.skip.min(bytes.len() as u64);
            self.skip -= skipped;
            let Some((byte, rest)) = std::mem::take(&mut bytes)[skipped as usize..].split_first_mut() else {
                return;
            };
            bytes = rest;
            if *byte == b'\n' {
                let mut line = std::mem::take(&mut self.line);
                self.expects = self.after(line.trim_ascii_end()).unwrap_or(Line::Nothing);
                line.clear();
                (self.line, self.spaces) = (line, 0);
            } else if self.line.len() >= HEAD_BYTES as usize {
                self.expects = Line::Nothing;
            } else {
                self.line.push(*byte);
                self.spaces += usize::from(*byte == b' ');
                if self.expects == Line::Request && self.spaces == 1 && UNUSUAL.contains(&char::from(*byte)) {
                    *byte = b'_';
                }
            }
        }
    }

    /// Returns the kind of line that follows `line`.
    fn after(&mut self, line: &[u8]) -> Option<Line> {
        Some(match (self.expects, line.is_empty()) {
            (Line::Request | Line::Trailer, true) => Line::Request,
            (Line::Request, false) => {
                let line = str::from_utf8(line).ok().filter(|line| !line.ends_with("HTTP/2.0"))?;
                let target = line.split(' ').nth(1).filter(|target| target.contains(UNUSUAL));
                self.originals.0.lock().push_back(target.map(str::to_owned));
                self.head = Head::default();
                Line::Header
            }
            (Line::Header, false) => {
                let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
                let value = String::from_utf8_lossy(&value[1..]);
                if name.eq_ignore_ascii_case(b"content-length") {
                    self.head.body_bytes = value.trim().parse().ok()?;
                }
                self.head.is_chunked |= name.eq_ignore_ascii_case(b"transfer-encoding");
                self.head.is_websocket |=
                    name.eq_ignore_ascii_case(b"upgrade") && value.to_ascii_lowercase().contains("websocket");
                Line::Header
            }
            (Line::Header, true) if self.head.is_websocket => Line::Nothing,
            (Line::Header, true) if self.head.is_chunked => Line::ChunkSize,
            (Line::Header, true) => {
                self.skip = self.head.body_bytes;
                Line::Request
            }
            (Line::ChunkSize, _) => {
                let digits = line.split(|byte| !byte.is_ascii_hexdigit()).next()?;
                match u64::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()? {
                    0 => Line::Trailer,
                    size => {
                        self.skip = size.checked_add("\r\n".len() as u64)?;
                        Line::ChunkSize
                    }
                }
            }
            (Line::Trailer, false) => Line::Trailer,
            (Line::Nothing, _) => Line::Nothing,
        })
    }
}

/// Masks the targets that are read from a client.
pub struct Masking<S> {
    stream: S,
    scanner: Scanner,
}

impl<S> Masking<S> {
    pub fn new(stream: S, originals: Originals) -> Self {
        Self { stream, scanner: Scanner { originals, ..Scanner::default() } }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Masking<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.scanner.mask(&mut buffer.filled_mut()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Masking<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Sends `start`, the method and the original target, in place of as many of the first bytes that are written.
pub struct Unmasking<S> {
    pub stream: S,
    pub start: Bytes,
}

impl<S: AsyncRead + Unpin> AsyncRead for Unmasking<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Unmasking<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Self { stream, start } = self.get_mut();
        if start.is_empty() {
            return Pin::new(stream).poll_write(context, bytes);
        }
        let written = ready!(Pin::new(stream).poll_write(context, &start[..start.len().min(bytes.len())]))?;
        start.advance(written);
        Poll::Ready(Ok(written))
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
    use super::*;

    #[test]
    fn only_targets_are_masked_wherever_the_reads_end() {
        let requests = "POST /?a=Q HTTP/1.1\nContent-Length: 9\nA: \"\n\nGET /\" \n\
            POST /plain HTTP/1.1\nTransfer-Encoding: chunked\n\n9;x\nGET /\" \n\n0\nA: \"\n\n\n\
            GET http://a.test/Q#Q HTTP/1.1\nUpgrade: WebSocket\n\nGET /\" HTTP/1.1\n\n"
            .replace('\n', "\r\n");
        for size in 1..requests.len() {
            let (mut scanner, mut bytes) = (Scanner::default(), requests.replace('Q', "\"").into_bytes());
            bytes.chunks_mut(size).for_each(|read| scanner.mask(read));
            assert_eq!(String::from_utf8(bytes).unwrap(), requests.replace('Q', "_"));
            let restored = ["/?a=_", "/plain", "http://a.test/_#_"]
                .map(|uri| scanner.originals.restore(&uri.parse().unwrap()));
            assert_eq!(restored, ["/?a=\"", "/plain", "/\""]);
        }
    }
}
