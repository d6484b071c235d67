//! The text at the start of a file: the version, one stanza for each recipient, and a MAC over both.

use std::io::{BufRead, Read};

use anyhow::{Context, Result, ensure};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;

use super::file_key::{FileKey, derive};

const VERSION: &str = "age-encryption.org/v1";
/// Enough for 600 recipients.
const HEADER_BYTES: u64 = 64 << 10;
/// A shorter line ends the body of a stanza.
const COLUMNS: usize = 64;
const DAMAGED: &str = "its age header is damaged";

/// The file key, encrypted to one X25519 recipient.
pub struct Stanza {
    /// The public half of the sender's ephemeral key.
    pub share: [u8; 32],
    pub wrapped_key: [u8; 32],
}

pub struct Header {
    /// Stanzas for other types of keys are left out.
    pub stanzas: Vec<Stanza>,
    signed: String,
    mac: [u8; 32],
}

pub fn render(stanzas: &[Stanza], key: &FileKey) -> String {
    let lines =
        |it: &Stanza| format!("-> X25519 {}\n{}\n", BASE64.encode(it.share), BASE64.encode(it.wrapped_key));
    let signed = format!("{VERSION}\n{}---", stanzas.iter().map(lines).collect::<String>());
    format!("{signed} {}\n", BASE64.encode(hmac::sign(&mac_key(key), signed.as_bytes())))
}

impl Header {
    /// Leaves `input` at the start of the payload.
    pub fn read(input: &mut impl BufRead) -> Result<Self> {
        let (mut input, mut text) = (Read::take(input, HEADER_BYTES), String::new());
        let mut next_line = || -> Result<String> {
            let start = text.len();
            input.read_line(&mut text).context(DAMAGED)?;
            Ok(text[start..].strip_suffix('\n').context(DAMAGED)?.to_owned())
        };
        ensure!(next_line()? == VERSION, "it is not in age's binary format v1: decrypt it with age first");
        let mut stanzas = Vec::new();
        loop {
            let line = next_line()?;
            if let Some(mac) = line.strip_prefix("--- ") {
                text.truncate(text.len() - mac.len() - " \n".len());
                return Ok(Self { stanzas, signed: text, mac: decode(mac)? });
            }
            stanzas.extend(stanza(&line, &body(&mut next_line)?)?);
        }
    }

    pub fn verify(&self, key: &FileKey) -> Result<()> {
        hmac::verify(&mac_key(key), self.signed.as_bytes(), &self.mac).ok().context(DAMAGED)
    }
}

fn body(mut next_line: impl FnMut() -> Result<String>) -> Result<String> {
    let mut body = String::new();
    loop {
        let line = next_line()?;
        ensure!(line.len() <= COLUMNS && BASE64.decode(&line).is_ok(), DAMAGED);
        body.push_str(&line);
        if line.len() < COLUMNS {
            return Ok(body);
        }
    }
}

fn stanza(line: &str, body: &str) -> Result<Option<Stanza>> {
    let words: Vec<_> = line.strip_prefix("-> ").context(DAMAGED)?.split(' ').collect();
    let is_word = |word: &&str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_graphic());
    ensure!(words.iter().all(is_word), DAMAGED);
    ensure!(words[0] != "scrypt", "it is encrypted with a passphrase: decrypt it with age first");
    if words[0] != "X25519" {
        return Ok(None);
    }
    ensure!(words.len() == 2, DAMAGED);
    Ok(Some(Stanza { share: decode(words[1])?, wrapped_key: decode(body)? }))
}

fn decode(text: &str) -> Result<[u8; 32]> {
    BASE64.decode(text).ok().and_then(|bytes| bytes.try_into().ok()).context(DAMAGED)
}

fn mac_key(key: &FileKey) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &derive(&key.0, &[], "header"))
}
