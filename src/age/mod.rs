//! Encrypts and decrypts files in the binary format of `age`, with X25519 keys.
//!
//! A random file key encrypts the [`payload`]. The [`header`] holds that key once for each recipient.
//! The `age` crate would add a second cryptography library and about 70 crates, so this frames aws-lc's primitives instead.
//! Passphrases, SSH keys, plugins and ASCII armor are not supported. Format: age-encryption.org/v1.

#[cfg(test)]
mod age_test;
mod file_key;
mod header;
mod keys;
mod payload;

use std::io::{BufRead, Write};

use anyhow::{Context, Result};

pub use file_key::FileKey;
use header::Header;
pub use keys::{Identity, Recipient};

/// The secret that decrypts a file.
#[derive(Clone)]
pub enum Secret {
    Identities(Vec<Identity>),
    /// Lets the writer of a file verify it without a private key.
    FileKey(FileKey),
}

pub fn is_encrypted(start: &[u8]) -> bool {
    start.starts_with(b"age-encryption.org/") || start.starts_with(b"-----BEGIN AGE ")
}

pub fn encrypt(recipients: &[Recipient], plain: impl BufRead, mut out: impl Write) -> Result<Secret> {
    let key = FileKey(rand::random());
    let stanzas: Vec<_> = recipients.iter().map(|recipient| recipient.wrap(&key)).collect::<Result<_>>()?;
    out.write_all(header::render(&stanzas, &key).as_bytes())?;
    payload::seal(&key, plain, out)?;
    Ok(Secret::FileKey(key))
}

/// After an error, `out` may hold a part of the plaintext.
pub fn decrypt(secret: &Secret, mut sealed: impl BufRead, out: impl Write) -> Result<()> {
    let header = Header::read(&mut sealed)?;
    let key = match secret {
        Secret::FileKey(key) => key.clone(),
        Secret::Identities(identities) => identities
            .iter()
            .find_map(|identity| header.stanzas.iter().find_map(|stanza| identity.open(stanza)))
            .context(
                "it is encrypted to none of the keys in the identity file: give another with --identity",
            )?,
    };
    header.verify(&key)?;
    payload::open(&key, sealed, out)
}
