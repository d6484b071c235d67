//! Parses a stored value as JSON, unless that would round a number or drop a repeated field.

use serde_json::Value;

pub(crate) fn parse(bytes: &[u8]) -> Option<Value> {
    let value: Value = serde_json::from_slice(bytes).ok()?;
    (literals(bytes) == literals(value.to_string().as_bytes())).then_some(value)
}

/// Returns the numbers and words of valid JSON, and a quote for each string. They are sorted, because parsing sorts the fields.
fn literals(mut json: &[u8]) -> Vec<&[u8]> {
    let is_literal = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    let mut found = Vec::new();
    while let [first, rest @ ..] = json {
        let length = json.iter().take_while(is_literal).count();
        if length > 0 || *first == b'"' {
            found.push(&json[..length.max(1)]);
        }
        json = if *first == b'"' { after_string(rest) } else { &json[length.max(1)..] };
    }
    found.sort_unstable();
    found
}

fn after_string(mut json: &[u8]) -> &[u8] {
    loop {
        json = match json {
            [] => return json,
            [b'"', rest @ ..] => return rest,
            [b'\\', _, rest @ ..] | [_, rest @ ..] => rest,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_survives_parsing_is_parsed() {
        for (text, is_exact) in [
            (r#"{ "b": [1.5, -3, true], "a": "1.10 \" \u0031\\" }"#, true),
            ("[18446744073709551615]", true),
            (r#"{"wei":20000000000000000001}"#, false),
            ("[0.12345678901234567890123]", false),
            ("1.10", false),
            (r#"{"a":{},"a":{}}"#, false),
            ("{", false),
        ] {
            assert_eq!(parse(text.as_bytes()).is_some(), is_exact, "{text}");
        }
    }
}
