//! A token as people copy it: `ID.SECRET.EXPIRY.CA-HASH`. The first two parts are a stock bootstrap token.

use std::fmt;
use std::str::FromStr;

use anyhow::Context;
use jiff::Timestamp;

pub const ID_LETTERS: usize = 6;
pub const SECRET_LETTERS: usize = 16;
const HASH_LETTERS: usize = 64;

/// It holds a secret, so it has no Debug.
pub struct Token {
    pub id: String,
    pub secret: String,
    /// Only explains a refusal after the cluster has deleted the token. The stored expiry decides.
    pub expires: Timestamp,
    /// SHA-256 of the CA's public key in hexadecimal, as kubeadm computes it.
    pub ca_hash: String,
}

impl Token {
    pub fn bearer(&self) -> String {
        format!("{}.{}", self.id, self.secret)
    }

    fn parse(text: &str) -> Option<Self> {
        let [id, secret, expires, hash] = text.split('.').collect::<Vec<_>>().try_into().ok()?;
        Some(Self {
            id: word(id, ID_LETTERS)?,
            secret: word(secret, SECRET_LETTERS)?,
            expires: Timestamp::from_second(i64::from_str_radix(expires, 16).ok()?).ok()?,
            ca_hash: word(hash, HASH_LETTERS)?,
        })
    }
}

impl FromStr for Token {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        Self::parse(text.trim())
            .context("the token is incomplete: copy the whole line that balsa token create prints")
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:x}.{}", self.bearer(), self.expires.as_second(), self.ca_hash)
    }
}

pub fn word(text: &str, length: usize) -> Option<String> {
    let is_word =
        text.len() == length && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    is_word.then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::Token;

    #[test]
    fn only_a_whole_token_parses() {
        let text = format!("abcdef.0123456789abcdef.6b2e0000.{}", "f".repeat(64));
        assert_eq!(text.parse::<Token>().unwrap().to_string(), text);
        for length in 0..text.len() {
            assert!(text[..length].parse::<Token>().is_err(), "{length}");
        }
    }
}
