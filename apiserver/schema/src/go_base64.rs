//! Decodes base64 as Go's `StdEncoding` does.
//!
//! It requires padding, and allows line breaks anywhere and any value in the unused last bits.

use base64::Engine as _;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};

const ENGINE: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// Display is Go's text.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("illegal base64 data at input byte {0}")]
pub struct Illegal(usize);

pub fn decode(text: &str) -> Result<Vec<u8>, Illegal> {
    let decoded = ENGINE.decode(text).or_else(|_| ENGINE.decode(text.replace(['\r', '\n'], "")));
    decoded.map_err(|_| Illegal(first_illegal(text)))
}

/// Where Go's decoder stops in a text that is not base64.
fn first_illegal(text: &str) -> usize {
    let mut bytes = text.bytes().enumerate().filter(|(_, byte)| !matches!(byte, b'\r' | b'\n')).peekable();
    let mut digits = 0;
    while bytes.next_if(|(_, byte)| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/')).is_some() {
        digits += 1;
    }
    match (bytes.next(), digits % 4) {
        (None, incomplete) => text.len() - incomplete,
        (Some((_, b'=')), 2) => match bytes.next() {
            Some((_, b'=')) => bytes.next().map_or(text.len(), |(at, _)| at),
            Some((at, _)) => at - 1,
            None => text.len(),
        },
        (Some((_, b'=')), 3) => bytes.next().map_or(text.len(), |(at, _)| at),
        (Some((at, _)), _) => at,
    }
}

#[cfg(test)]
mod tests {
    use super::{Illegal, decode};

    #[test]
    fn line_breaks_and_unused_bits_are_ignored() {
        for text in ["YWJjZA==", "YW\r\nJj\nZA=\n=\n", "YWJjZB=="] {
            assert_eq!(decode(text), Ok(b"abcd".to_vec()), "{text:?}");
        }
        for (text, at) in
            [("YW Jj", 2), ("YWJjZA", 4), ("YWJjZA=", 7), ("YQ==YQ==", 4), ("YWJj\n!", 5), ("Y===", 1)]
        {
            assert_eq!(decode(text), Err(Illegal(at)), "{text:?}");
        }
    }
}
