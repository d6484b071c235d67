//! Reads a configuration file: YAML documents or JSON, with or without a byte order mark and CRLF.

#![expect(clippy::disallowed_methods, reason = "its functions run at start-up")]

use std::fs::File;
use std::io::Read;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::error::Error;
use crate::limits;

pub type Document = Map<String, Value>;

/// The documents that are not empty.
pub fn documents(path: &Path) -> Result<Vec<Document>, Error> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(limits::CONFIG_FILE_BYTES + 1).read_to_end(&mut bytes))
        .map_err(|source| Error::Read { path: path.to_owned(), source })?;
    parse(&bytes).map_err(|message| Error::Parse { path: path.to_owned(), message })
}

/// Empty for a document without one.
pub fn kind(document: &Document) -> &str {
    document.get("kind").and_then(Value::as_str).unwrap_or_default()
}

/// Whether this is a zero value of Go. kubeadm prints those, such as `0s`, to mean the default.
pub fn is_default(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(set) => !set,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => matches!(text.as_str(), "" | "0s" | "0"),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_default),
    }
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Error> {
    std::fs::read(path).map_err(|source| Error::Read { path: path.to_path_buf(), source })
}

pub(crate) fn typed<T: DeserializeOwned>(name: &str, value: &Value) -> Result<T, String> {
    serde_json::from_value(value.clone()).map_err(|error| format!("field {name}: {error}"))
}

pub(crate) fn unsupported(name: &str) -> String {
    format!("field {name} is not supported by this node agent; remove it or set it to its zero value")
}

fn parse(bytes: &[u8]) -> Result<Vec<Document>, String> {
    if bytes.len() as u64 > limits::CONFIG_FILE_BYTES {
        return Err(format!("a configuration file has at most {} bytes", limits::CONFIG_FILE_BYTES));
    }
    if bytes.contains(&0) {
        return Err("the file is binary or UTF-16: save it as UTF-8".to_owned());
    }
    // Files that were concatenated have a mark before each document.
    let text = String::from_utf8_lossy(bytes).replace('\u{feff}', "");
    let values: Vec<Value> = match serde_json::Deserializer::from_str(&text).into_iter().collect() {
        Ok(values) => values,
        Err(_) => balsa_base::yaml::documents(text.as_bytes()).map_err(|error| complaint(&error))?,
    };
    let mappings = values.into_iter().filter(|value| !value.is_null()).map(|value| match value {
        Value::Object(document) => Ok(document),
        _ => Err("a document must consist of `name: value` lines".to_owned()),
    });
    mappings.collect()
}

/// Quotes no line, since the file may have a token.
fn complaint(error: &serde_saphyr::Error) -> String {
    match error.without_snippet() {
        serde_saphyr::Error::DuplicateMappingKey { location, .. } => {
            format!(
                "line {} repeats a key: give each key once, with a list if it has several values",
                location.line()
            )
        }
        plain => plain.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_spelling_gives_the_same_documents() {
        for text in [
            "a: x\n---\nb: 2\n",
            "\u{feff}# note\r\n---\r\na: x\r\n---\r\n\u{feff}b: 2\r\n---\r\n",
            "\u{feff}{\r\n\t\"a\": \"x\"\r\n}\r\n{\"b\":2}",
            "{\"a\": \"x\"}\n---\nb: 2",
        ] {
            assert_eq!(json!(parse(text.as_bytes()).unwrap()), json!([{ "a": "x" }, { "b": 2 }]), "{text}");
        }
        assert_eq!(parse(b"# only a comment\n"), Ok(Vec::new()));
    }

    #[test]
    fn other_files_are_refused() {
        assert!(parse(b"\xff\xfea\0:\0").unwrap_err().contains("UTF-8"));
        assert!(parse(b"--data-dir=/x").unwrap_err().contains("name: value"));
        assert!(parse(b"a: 1\nb: 2\na: 3").unwrap_err().starts_with("line 3 repeats a key"));
        assert!(documents(Path::new("/dev/zero")).unwrap_err().to_string().contains("at most"));
    }
}
