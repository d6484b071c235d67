//! Escapes field names for expressions: `my-field` is `self.my__dash__field`.
//! Source: k8s.io/apiserver 0.36 pkg/cel/escaping.go.

use super::lex::RESERVED;

/// Words of the language that are no names either.
const WORDS: [&str; 4] = ["true", "false", "null", "in"];

/// The name in expressions, or None if expressions cannot spell it.
pub fn escape(name: &str) -> Option<String> {
    if name.is_empty() || name.starts_with(|char: char| char.is_ascii_digit()) {
        return None;
    }
    if WORDS.contains(&name) || RESERVED.contains(&name) {
        return Some(format!("__{name}__"));
    }
    let mut escaped = String::with_capacity(name.len());
    let mut rest = name;
    while let Some(char) = rest.chars().next() {
        let (word, length) = match char {
            '_' if rest.starts_with("__") => ("__underscores__", 2),
            '.' => ("__dot__", 1),
            '-' => ("__dash__", 1),
            '/' => ("__slash__", 1),
            '_' | 'a'..='z' | 'A'..='Z' | '0'..='9' => (&rest[..1], 1),
            _ => return None,
        };
        escaped += word;
        rest = &rest[length..];
    }
    Some(escaped)
}

#[cfg(test)]
mod tests {
    use super::escape;

    #[test]
    fn names_are_escaped_as_stock_does() {
        for (name, escaped) in [
            ("replicas", Some("replicas")),
            ("my-field", Some("my__dash__field")),
            ("a.b/c", Some("a__dot__b__slash__c")),
            ("x__y", Some("x__underscores__y")),
            ("a___b", Some("a__underscores___b")),
            ("namespace", Some("__namespace__")),
            ("1st", None),
            ("with space", None),
            ("", None),
        ] {
            assert_eq!(escape(name).as_deref(), escaped, "{name}");
        }
    }
}
