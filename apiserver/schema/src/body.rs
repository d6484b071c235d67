//! Parses a request body as JSON or YAML 1.1.

use std::borrow::Cow;

use serde::de::DeserializeOwned;
use serde_saphyr::DuplicateKeyPolicy;

use super::node::Node;
use super::{json_syntax, limits, yaml_dialect};

/// What the body is written in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Json,
    Yaml,
}

impl Format {
    /// From a Content-Type; parameters are ignored. None for anything else: CBOR, and protobuf, which has become JSON before.
    pub fn of(content_type: &str) -> Option<Format> {
        let media = content_type.split(';').next().unwrap_or_default().trim();
        let is_one_of = |names: &[&str]| names.iter().any(|name| media.eq_ignore_ascii_case(name));
        if is_one_of(&["", "json", "application/json"]) {
            Some(Format::Json)
        } else if is_one_of(&["yaml", "application/yaml"]) {
            Some(Format::Yaml)
        } else {
            None
        }
    }
}

/// Errors are the stock server's words.
pub fn parse(body: &[u8], format: Format) -> Result<Node, String> {
    match format {
        Format::Json => serde_json::from_slice(body)
            .map_err(|error| json_syntax::first_error(body).unwrap_or_else(|| error.to_string())),
        // JSON is YAML, and kubectl sends JSON under the YAML type of server-side apply.
        Format::Yaml => serde_json::from_slice(body).or_else(|_| read_yaml(body)),
    }
}

/// Repeated keys reach the result, which reports them; the last one wins, as in the stock server.
pub fn read_yaml<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    let describe = |error| match error {
        serde_saphyr::Error::MultipleDocuments { .. } => {
            "yaml: there are several documents: send one object".to_owned()
        }
        other => format!("yaml: {other}"),
    };
    let Ok(text) = std::str::from_utf8(body) else { return read_once(body).map_err(describe) };
    let mut text = yaml_dialect::with_stripped_end(text).map_or(Cow::Borrowed(text), Cow::Owned);
    for _ in 0..limits::YAML_REPAIRS {
        match read_once(text.as_bytes()) {
            Ok(value) => return Ok(value),
            Err(error) => text = yaml_dialect::repaired(&text, &error).ok_or_else(|| describe(error))?.into(),
        }
    }
    read_once(text.as_bytes()).map_err(describe)
}

fn read_once<T: DeserializeOwned>(body: &[u8]) -> Result<T, serde_saphyr::Error> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
        with_snippet: false,
        // Otherwise more than 32 comment lines after a key are refused.
        emit_comments: false,
        // A separate limit bounds the size to which aliases expand.
        budget: serde_saphyr::budget! { enforce_alias_anchor_ratio: false },
    };
    serde_saphyr::from_slice_with_options(body, options)
}
