//! Reads YAML without its comments. With them, the parser refuses more than 32 comment lines after a key.

use serde::de::DeserializeOwned;
use serde_saphyr::{Error, Options};

fn options() -> Options {
    serde_saphyr::options! { emit_comments: false }
}

pub fn from_str<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    serde_saphyr::from_str_with_options(text, options())
}

pub fn from_slice<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    serde_saphyr::from_slice_with_options(bytes, options())
}

pub fn documents<T: DeserializeOwned>(bytes: &[u8]) -> Result<Vec<T>, Error> {
    serde_saphyr::from_bytes_multiple_with_options::<T, Vec<T>>(bytes, options())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn any_number_of_comments_can_follow_a_key() {
        let text = format!("a:\n{}  b: 1\n", "  # A comment.\n".repeat(100));
        let expected = json!({ "a": { "b": 1 } });
        assert_eq!(from_str::<Value>(&text).unwrap(), expected);
        assert_eq!(from_slice::<Value>(text.as_bytes()).unwrap(), expected);
        assert_eq!(documents::<Value>(text.as_bytes()).unwrap(), [expected]);
    }
}
