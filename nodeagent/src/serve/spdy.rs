//! Writes and reads the few frames of SPDY/3.1 that a client of exec and attach needs.
//!
//! Runtimes do not use its flow control, so there is none here. The headers of their replies say nothing, and are skipped.

use std::io::{self, Write};

use bytes::BufMut;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use tokio::io::{AsyncRead, AsyncReadExt};

/// The control bit and the version.
const CONTROL: u32 = 0x8003_0000;
const SYN_STREAM: u32 = CONTROL | 1;
const SYN_REPLY: u32 = CONTROL | 2;
const PING: u32 = CONTROL | 6;
const GOAWAY: u32 = CONTROL | 7;
const FIN: u8 = 1;
/// The length of a frame has 24 bits.
const LENGTH: u32 = 0x00ff_ffff;

pub(super) enum Frame {
    Data { stream: u32, bytes: Vec<u8> },
    Reply,
    GoAway,
    Other,
}

pub(super) async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Frame> {
    let head = from.read_u32().await?;
    let mut bytes = vec![0; (from.read_u32().await? & LENGTH) as usize];
    from.read_exact(&mut bytes).await?;
    Ok(match head {
        SYN_REPLY => Frame::Reply,
        GOAWAY => Frame::GoAway,
        stream @ ..0x8000_0000 => Frame::Data { stream, bytes },
        _ => Frame::Other,
    })
}

/// Opens all streams of a connection, each with its id and its `streamType`. Their headers share one zlib stream.
pub(super) fn open(streams: &[(u32, &str)]) -> io::Result<Vec<u8>> {
    let (mut frames, mut headers) = (Vec::new(), ZlibEncoder::new(Vec::new(), Compression::none()));
    for (id, stream_type) in streams {
        headers.write_all(&1u32.to_be_bytes())?;
        for text in ["streamtype", stream_type] {
            headers.write_all(&(text.len() as u32).to_be_bytes())?;
            headers.write_all(text.as_bytes())?;
        }
        headers.flush()?;
        // No associated stream, priority or slot.
        let body = [&id.to_be_bytes()[..], &[0; 6], &std::mem::take(headers.get_mut())].concat();
        frames.extend(frame(SYN_STREAM, 0, &body));
    }
    Ok(frames)
}

pub(super) fn data(stream: u32, bytes: &[u8]) -> Vec<u8> {
    bytes.chunks(LENGTH as usize).map(|chunk| frame(stream, 0, chunk)).collect::<Vec<_>>().concat()
}

pub(super) fn finish(stream: u32) -> Vec<u8> {
    frame(stream, FIN, &[])
}

pub(super) fn ping() -> Vec<u8> {
    frame(PING, 0, &1u32.to_be_bytes())
}

fn frame(head: u32, flags: u8, body: &[u8]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(8 + body.len());
    frame.put_u32(head);
    frame.put_u8(flags);
    frame.put_uint(body.len() as u64, 3);
    frame.put_slice(body);
    frame
}
