//! Removes credentials by their form, by the name in front of them, and by their known value.
//!
//! This is a second guard, for a credential in a place that is listed as safe, such as a password in a server's URL.

use regex::{Captures, Regex};

const MARK: &str = "[redacted]";
/// Replacing a shorter value everywhere would garble the text.
const SHORTEST_KNOWN: usize = 6;

/// Each match is replaced, except for its groups `before` and `after`.
const PATTERNS: [&str; 8] = [
    r#"-----BEGIN [A-Z ]*PRIVATE KEY-----[^"]*?(?:-----END [A-Z ]*-----|(?<after>")|\z)"#,
    // JSON web tokens.
    r"eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_.-]+",
    // Bootstrap and join tokens.
    r"(?<before>\\n|(?-u:\b))[a-z0-9]{6}\.[a-z0-9]{16}(?-u:\b)",
    r"AGE-SECRET-KEY-[A-Z0-9-]+",
    r#"(?<before>://)[^/\s"]+(?<after>@)"#,
    r"(?i)(?<before>(?:bearer|basic) )[a-z0-9._~+/=-]{8,}",
    r#"(?i)(?<before>NAME\\*"?[:=] ?\\*["'])(?:[^"'\\\n]|\\[^"])+"#,
    r#"(?i)(?<before>NAME=|(?:password|passwd): |--NAME )[^\s"'&\\]+"#,
];
const NAME: &str =
    "(?:token|secret|password|passwd|credential|signature|(?:access|api|secret|private)[_-]?key)";

pub struct Redactor {
    known: Vec<String>,
    patterns: [Regex; PATTERNS.len()],
    base64: Regex,
}

impl Redactor {
    pub fn new(mut known: Vec<String>) -> Self {
        known.retain(|value| value.len() >= SHORTEST_KNOWN);
        let compile =
            |pattern: &str| Regex::new(&pattern.replace("NAME", NAME)).expect("the patterns are tested");
        Self { known, patterns: PATTERNS.map(compile), base64: compile("[A-Za-z0-9+/]{40,}") }
    }

    pub fn clean(&self, text: &str) -> String {
        let mut text = self.known.iter().fold(text.to_owned(), |text, value| text.replace(value, MARK));
        for pattern in &self.patterns {
            text = pattern.replace_all(&text, format!("${{before}}{MARK}${{after}}")).into_owned();
        }
        // Encoded keys have capitals and digits. Digests, paths and identifiers lack one or the other.
        let cleaned = self.base64.replace_all(&text, |found: &Captures<'_>| {
            let word = &found[0];
            let is_key = word.bytes().filter(u8::is_ascii_uppercase).count() >= word.len() / 8
                && word.bytes().any(|byte| byte.is_ascii_digit());
            (if is_key { MARK } else { word }).to_owned()
        });
        cleaned.into_owned()
    }
}

pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_lowercase();
    !name.ends_with("file")
        && ["token", "secret", "pass", "key", "credential", "header"].iter().any(|it| name.contains(it))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn credentials_go_and_json_stays_valid() {
        let redactor = Redactor::new(vec!["known-hunter2".to_owned(), String::new()]);
        for text in [
            "-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----",
            "-----BEGIN PRIVATE KEY-----\nhunter2",
            "eyJhbGciOiJSUzI1NiJ9.e30.hunter2",
            "join with\nabcdef.hunter2123456789.6b2e0000.ffff",
            "proxy http://me:p@hunter2@proxy.example/",
            "Authorization: Basic hunter2abc==",
            "https://s3.example/a?X-Amz-Signature=hunter2&b",
            r#"{"password": "my hunter2"}"#,
            "AWS_SECRET_ACCESS_KEY=hunter2",
            "login --password hunter2",
            "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCk1JRhunter2",
            "a known-hunter2",
        ] {
            assert!(!redactor.clean(text).contains("hunter2"), "{text}");
            let logged = redactor.clean(&json!({ "msg": text }).to_string());
            assert!(
                !logged.contains("hunter2") && serde_json::from_str::<Value>(&logged).is_ok(),
                "{logged}"
            );
        }
        let useful = format!(
            r#"secret "db" not found; get token: timed out; https://a.example/b@sha256:{}"#,
            "a1".repeat(32)
        );
        assert_eq!(redactor.clean(&useful), useful);
    }
}
