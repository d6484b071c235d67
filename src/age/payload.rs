//! The data after the header: a salt, then chunks under ChaCha20-Poly1305.
//!
//! A chunk's nonce holds its number and whether it is the last, so chunks cannot be reordered, dropped or appended.

use std::io::{BufRead, Read, Write};

use anyhow::{Context, Result, ensure};
use aws_lc_rs::aead::{Aad, Nonce};

use super::file_key::{FileKey, cipher, derive};

pub const CHUNK_BYTES: usize = 64 << 10;
pub const TAG_BYTES: usize = 16;
const DAMAGED: &str = "its encrypted data is damaged or cut short";

pub fn seal(key: &FileKey, plain: impl BufRead, mut out: impl Write) -> Result<()> {
    let salt: [u8; 16] = rand::random();
    out.write_all(&salt)?;
    let cipher = cipher(derive(&key.0, &salt, "payload"));
    each_chunk(plain, CHUNK_BYTES, |nonce, chunk| {
        cipher.seal_in_place_append_tag(nonce, Aad::empty(), chunk)?;
        Ok(out.write_all(chunk)?)
    })
}

pub fn open(key: &FileKey, mut sealed: impl BufRead, mut out: impl Write) -> Result<()> {
    let mut salt = [0; 16];
    sealed.read_exact(&mut salt).context(DAMAGED)?;
    let cipher = cipher(derive(&key.0, &salt, "payload"));
    let mut is_first = true;
    each_chunk(sealed, CHUNK_BYTES + TAG_BYTES, |nonce, chunk| {
        let plain = cipher.open_in_place(nonce, Aad::empty(), chunk).ok().context(DAMAGED)?;
        // Only an empty file has an empty chunk.
        ensure!(std::mem::take(&mut is_first) || !plain.is_empty(), DAMAGED);
        Ok(out.write_all(plain)?)
    })
}

fn each_chunk(
    mut input: impl BufRead,
    bytes: usize,
    mut visit: impl FnMut(Nonce, &mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES + TAG_BYTES);
    for number in 0_u64.. {
        chunk.clear();
        Read::take(&mut input, bytes as u64).read_to_end(&mut chunk)?;
        let is_last = input.fill_buf()?.is_empty();
        let mut nonce = [0; 12];
        nonce[3..11].copy_from_slice(&number.to_be_bytes());
        nonce[11] = is_last.into();
        visit(Nonce::assume_unique_for_key(nonce), &mut chunk)?;
        if is_last {
            break;
        }
    }
    Ok(())
}
