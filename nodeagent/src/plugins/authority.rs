//! Replaces the `:authority` of HTTP/2 requests on a Unix socket (RFC 9113 §4.1, RFC 7541 §5 and §6).
//!
//! Most plugins send the socket's path as the authority, and the `h2` crate resets such a request. The new value has one
//! byte, so the server's HPACK table drops no entry before the client's does, and all indexes keep their meaning.

use std::io;
use std::ops::Range;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
use tokio::net::UnixStream;

pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The default of SETTINGS_MAX_FRAME_SIZE, which our server keeps.
pub const FRAME_BYTES: usize = 16_384;
const HEADERS: u8 = 1;
/// gRPC clients use neither flag.
const PADDED_OR_PRIORITY: u8 = 0x28;
const AUTHORITY_INDEX: usize = 1;

/// Returns when either side closes.
pub async fn relay(mut client: UnixStream, server: DuplexStream) {
    let ((from_client, mut to_client), (mut from_server, to_server)) =
        (client.split(), tokio::io::split(server));
    tokio::select! {
        _ = pass_frames(from_client, to_server) => {}
        _ = tokio::io::copy(&mut from_server, &mut to_client) => {}
    }
}

async fn pass_frames(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    tokio::io::copy(&mut (&mut from).take(PREFACE.len() as u64), &mut to).await?;
    loop {
        let mut head = [0; 9];
        from.read_exact(&mut head).await?;
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize;
        if length > FRAME_BYTES {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let mut payload = vec![0; length];
        from.read_exact(&mut payload).await?;
        if head[3] == HEADERS
            && head[4] & PADDED_OR_PRIORITY == 0
            && let Some(value) = find_authority(&payload)
        {
            payload.splice(value, *b"\x01x");
            head[..3].copy_from_slice(&(payload.len() as u32).to_be_bytes()[1..]);
        }
        to.write_all(&[&head[..], &payload].concat()).await?;
    }
}

/// The place of the value with its length, if it is spelled out and not empty.
fn find_authority(block: &[u8]) -> Option<Range<usize>> {
    let mut rest = block;
    loop {
        let (mask, is_literal) = match *rest.first()? {
            0x80.. => (0x7f, false),
            0x40..0x80 => (0x3f, true),
            0x20..0x40 => (0x1f, false),
            0..0x20 => (0x0f, true),
        };
        let index = integer(&mut rest, mask)?;
        if is_literal {
            let is_authority =
                index == AUTHORITY_INDEX || (index == 0 && string(&mut rest)? == b":authority");
            let start = block.len() - rest.len();
            if !string(&mut rest)?.is_empty() && is_authority {
                return Some(start..block.len() - rest.len());
            }
        }
    }
}

fn string<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = integer(rest, 0x7f)?;
    rest.split_off(..length)
}

fn integer(rest: &mut &[u8], mask: u8) -> Option<usize> {
    let mut value = usize::from(rest.split_off_first()? & mask);
    if value < usize::from(mask) {
        return Some(value);
    }
    for shift in [0, 7, 14] {
        let byte = rest.split_off_first()?;
        value += usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_authority_changes() {
        let cases: [(u8, &[u8], &[u8]); 6] = [
            (
                HEADERS,
                b"\x3f\xe1\x1f\x83\x45\x02/a\x41\x83abc\xbe",
                b"\x3f\xe1\x1f\x83\x45\x02/a\x41\x01x\xbe",
            ),
            (HEADERS, b"\x40\x02te\x00\x40\x0a:authority\x03%2F", b"\x40\x02te\x00\x40\x0a:authority\x01x"),
            (HEADERS, b"\x83\xbe", b"\x83\xbe"),
            (HEADERS, b"\x41\x09cut", b"\x41\x09cut"),
            (HEADERS, b"\x41\xff\xff\xff\xff\xff", b"\x41\xff\xff\xff\xff\xff"),
            (0, b"\x41\x04data", b"\x41\x04data"),
        ];
        for (kind, sent, expected) in cases {
            let framed =
                |block: &[u8]| [PREFACE, &[0, 0, block.len() as u8, kind, 4, 0, 0, 0, 1], block].concat();
            let mut passed = Vec::new();
            pass_frames(&framed(sent)[..], &mut passed).await.unwrap_err();
            assert_eq!(passed, framed(expected));
        }
    }
}
