//! Carries arbitrary bytes in arguments such as keys and values.
//!
//! They are kept as text, like all other arguments. A byte that is not UTF-8 is written as NUL and two hex digits, and so is
//! NUL itself, which no argument of a process can hold. [`bytes`] restores them.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};

use clap::builder::{OsStringValueParser, TypedValueParser};

pub fn parser() -> impl TypedValueParser<Value = String> {
    OsStringValueParser::new().map(|word| escape(&word))
}

pub fn escape(word: &OsStr) -> String {
    let mut text = String::new();
    for chunk in word.as_bytes().utf8_chunks() {
        text.push_str(&chunk.valid().replace('\0', "\u{0}00"));
        text.extend(chunk.invalid().iter().map(|byte| format!("\0{byte:02x}")));
    }
    text
}

pub fn bytes(word: &str) -> Vec<u8> {
    let mut parts = word.split('\0');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let escaped =
            part.split_at_checked(2).and_then(|(hex, rest)| Some((u8::from_str_radix(hex, 16).ok()?, rest)));
        let (byte, rest) = escaped.unwrap_or((0, part));
        bytes.push(byte);
        bytes.extend_from_slice(rest.as_bytes());
    }
    bytes
}

pub fn os_string(word: &str) -> OsString {
    OsString::from_vec(bytes(word))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_bytes_come_back(word in proptest::collection::vec(prop_oneof![Just(0), Just(b'f'), any::<u8>()], 0..12)) {
            prop_assert_eq!(bytes(&escape(OsStr::from_bytes(&word))), word);
        }
    }
}
