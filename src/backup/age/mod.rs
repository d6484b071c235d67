//! Encrypts and decrypts files with `age`, to X25519 keys.

#![expect(deprecated, reason = "the age program of Debian and Ubuntu has no post-quantum keys")]

#[cfg(test)]
mod age_test;

use std::fmt;
use std::io::{BufRead, Write};
use std::str::FromStr;

use age::armor::ArmoredReader;
use age::{DecryptError, Decryptor, Encryptor, x25519};
use anyhow::{Context, Result, anyhow, ensure};

/// A public key, `age1...`.
pub struct Recipient(x25519::Recipient);

/// The private keys that may decrypt a file.
#[derive(Clone)]
pub struct Secret(Vec<x25519::Identity>);

/// The file may be good, and the key to tell is missing.
#[derive(Debug, thiserror::Error)]
pub enum MissingKey {
    #[error("it is encrypted: give the file with the private age key as --identity FILE")]
    NotGiven,
    #[error("it is encrypted to none of the keys in the identity file: give another with --identity")]
    NoneFits,
}

impl FromStr for Recipient {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let key = text.parse().ok().filter(|_| yields_a_secret(text));
        key.map(Self).context("give a public X25519 key (age1...), as age-keygen -y prints it")
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, out)
    }
}

/// A point of low order gives the shared secret zero with every private key, and `age` panics on that.
fn yields_a_secret(public_key: &str) -> bool {
    let point = bech32::decode(public_key).ok().and_then(|(_, bytes)| bytes.try_into().ok());
    point.is_some_and(|point| x25519_dalek::x25519([1; 32], point) != [0; 32])
}

impl FromStr for Secret {
    type Err = anyhow::Error;

    /// Parses an identity file. Errors do not quote it.
    fn from_str(text: &str) -> Result<Self> {
        let lines = text.lines().map(str::trim).zip(1..);
        let parsed =
            lines.filter(|(line, _)| !line.is_empty() && !line.starts_with('#')).map(|(line, number)| {
                line.parse().ok().with_context(|| {
                    format!(
                        "line {number} is not an AGE-SECRET-KEY-1... key: give the file that age-keygen wrote"
                    )
                })
            });
        let identities: Vec<_> = parsed.collect::<Result<_>>()?;
        ensure!(!identities.is_empty(), "it holds no key: give the file that age-keygen wrote");
        Ok(Self(identities))
    }
}

impl Secret {
    pub fn public_keys(&self) -> Vec<String> {
        self.0.iter().map(|identity| identity.to_public().to_string()).collect()
    }
}

pub fn is_encrypted(start: &[u8]) -> bool {
    start.starts_with(b"age-encryption.org/") || start.starts_with(b"-----BEGIN AGE ")
}

/// Also encrypts to a new key, which it returns, so that the writer can verify the file without a recipient's private key.
pub fn encrypt(recipients: &[Recipient], mut plain: impl BufRead, out: impl Write) -> Result<Secret> {
    let own = x25519::Identity::generate();
    let public = own.to_public();
    let keys = recipients.iter().map(|recipient| &recipient.0).chain([&public]);
    let mut sealed = Encryptor::with_recipients(keys.map(|key| key as _))?.wrap_output(out)?;
    std::io::copy(&mut plain, &mut sealed)?;
    sealed.finish()?;
    Ok(Secret(vec![own]))
}

/// After an error, `out` may hold a part of the plaintext.
pub fn decrypt(secret: &Secret, sealed: impl BufRead, mut out: impl Write) -> Result<()> {
    let opened = Decryptor::new_buffered(ArmoredReader::new(sealed))
        .and_then(|file| file.decrypt(secret.0.iter().map(|key| key as _)));
    let mut plain = opened.map_err(|error| match error {
        DecryptError::NoMatchingKeys => MissingKey::NoneFits.into(),
        DecryptError::Io(error) => anyhow!(error).context("read its age header"),
        other => anyhow!("its age header is damaged: {other}"),
    })?;
    std::io::copy(&mut plain, &mut out).context("decrypt it")?;
    Ok(())
}
