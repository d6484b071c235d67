//! Turns a compressed file or a pipe into a plain file in which the reader can seek. It blocks.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use zstd_safe::{DCtx, InBuffer, OutBuffer};

/// The format follows from the content. A copy is a file without a name in `scratch`.
pub fn plain_file(input: File, scratch: &Path) -> io::Result<File> {
    let mut magic = Vec::new();
    (&input).take(4).read_to_end(&mut magic)?;
    let whole = magic.as_slice().chain(&input);
    match magic[..] {
        [0x1f, 0x8b, ..] => spool(&mut MultiGzDecoder::new(whole), scratch),
        // pzstd begins with a skippable frame.
        [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => {
            let input = BufReader::with_capacity(DCtx::in_size(), whole);
            spool(&mut ZstdDecoder { input, context: DCtx::create(), is_within_frame: false }, scratch)
        }
        [0xfd, b'7', b'z', b'X'] | [b'B', b'Z', b'h', _] | [0x04, 0x22, 0x4d, 0x18] => {
            Err(io::Error::other("only gzip and zstd are supported: decompress it first"))
        }
        _ if input.metadata()?.is_file() => Ok(input),
        _ => spool(&mut { whole }, scratch),
    }
}

/// The store may share the disk, and the import needs room for the layers and their files too.
fn spool(input: &mut dyn Read, scratch: &Path) -> io::Result<File> {
    let mut copy = tempfile::tempfile_in(scratch)?;
    let disk = nix::sys::statvfs::fstatvfs(&copy)?;
    let limit = disk.blocks_available().saturating_mul(disk.fragment_size()) / 3;
    if io::copy(&mut input.take(limit), &mut copy)? == limit {
        let scratch = scratch.display();
        return Err(io::Error::other(format!(
            "the disk of {scratch} needs three times the archive's size free: make room"
        )));
    }
    Ok(copy)
}

/// Reads any number of frames. The library refuses a window above 128 MiB, which bounds its memory.
struct ZstdDecoder<R> {
    input: R,
    context: DCtx<'static>,
    is_within_frame: bool,
}

impl<R: BufRead> Read for ZstdDecoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !buffer.is_empty() {
            let compressed = self.input.fill_buf()?;
            let is_at_end = compressed.is_empty();
            if is_at_end && !self.is_within_frame {
                break;
            }
            let mut input = InBuffer::around(compressed);
            let mut output = OutBuffer::around(&mut *buffer);
            let rest = self.context.decompress_stream(&mut output, &mut input);
            let rest =
                rest.map_err(|code| io::Error::other(format!("zstd: {}", zstd_safe::get_error_name(code))))?;
            self.is_within_frame = rest != 0;
            let consumed = input.pos();
            self.input.consume(consumed);
            if output.pos() > 0 {
                return Ok(output.pos());
            }
            if is_at_end && self.is_within_frame {
                return Err(io::Error::other("the file is truncated within a zstd frame"));
            }
        }
        Ok(0)
    }
}
