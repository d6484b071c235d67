//! Writes a request's body as YAML, in one of the styles that people use.

use serde_json::Value;

/// `plain` leaves out the quotes even of strings such as `yes`, so that the servers decide what they mean.
/// `literal` writes strings as block texts, and ends without a line break.
pub(super) const GENERATED_STYLES: [&str; 3] = ["plain", "quoted", "literal"];
/// The body is a JSON string, which is sent as it is.
pub(super) const VERBATIM: &str = "text";

pub(super) fn write(body: &Value, style: &str) -> String {
    if let Some(text) = body.as_str().filter(|_| style == VERBATIM) {
        return text.to_owned();
    }
    let mut out = String::from("---");
    node(body, style, 0, &mut out);
    if style != "literal" {
        out.push('\n');
    }
    out
}

fn node(value: &Value, style: &str, depth: usize, out: &mut String) {
    let indent = "  ".repeat(depth);
    match value {
        Value::Object(members) if !members.is_empty() => {
            for (key, member) in members {
                out.push_str(&format!("\n{indent}{}:", scalar(key, "plain")));
                node(member, style, depth + 1, out);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for item in items {
                out.push_str(&format!("\n{indent}-"));
                node(item, style, depth + 1, out);
            }
        }
        Value::String(text) if style == "literal" && is_simple(text) => {
            out.push_str(&format!(" |-\n{indent}{text}"));
        }
        Value::String(text) => out.push_str(&format!(" {} # a comment", scalar(text, style))),
        other => out.push_str(&format!(" {other}")),
    }
}

fn scalar(text: &str, style: &str) -> String {
    match style {
        "plain" if is_simple(text) => text.to_owned(),
        "quoted" if text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) => {
            format!("'{}'", text.replace('\'', "''"))
        }
        _ => Value::from(text).to_string(),
    }
}

/// Whether the text can stand without quotes and change nothing of the structure.
fn is_simple(text: &str) -> bool {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "./_+-%=:".contains(character);
    text.chars().all(is_allowed)
        && !text.is_empty()
        && !text.starts_with(['-', '%', ':'])
        && !text.ends_with(':')
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_style_reads_back_as_the_body() {
        let body = json!({ "a": [{ "b": "c", "d": [] }, "it's", 1], "e f": { "g": "two\nlines", "h": "i" } });
        for style in GENERATED_STYLES {
            assert_eq!(serde_saphyr::from_str::<Value>(&write(&body, style)).unwrap(), body, "{style}");
        }
    }
}
