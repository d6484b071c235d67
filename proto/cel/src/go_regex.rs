//! Rewrites a pattern for the crate `regex`, as Balsa 0.1 did.
//! It gets some patterns wrong; use [`crate::pattern`] instead.

/// From Go's syntax to ours. They differ in classes, in braces that are no repetition, and in what a class may hold.
pub fn translate(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len());
    let mut rest = pattern;
    let mut in_class = false;
    while let Some(first) = rest.chars().next() {
        let length = first.len_utf8();
        if first == '\\' {
            let Some(escaped) = rest[1..].chars().next() else {
                out.push('\\');
                break;
            };
            let length = 1 + escaped.len_utf8();
            if escaped == 'Q' && !in_class {
                let (literal, after) = rest[2..].split_once("\\E").unwrap_or((&rest[2..], ""));
                out.push_str(&regex_syntax::escape(literal));
                rest = after;
                continue;
            }
            match escape(escaped, in_class) {
                Some(text) => out.push_str(text),
                None => out.push_str(&rest[..length]),
            }
            rest = &rest[length..];
            continue;
        }
        if in_class {
            match first {
                '[' if rest.starts_with("[:") => {
                    let end = rest.find(":]").map_or(length, |end| end + 2);
                    out.push_str(&rest[..end]);
                    rest = &rest[end..];
                    continue;
                }
                '[' | '&' | '~' => out.push('\\'),
                ']' => in_class = false,
                _ => {}
            }
            // `--` is a difference of classes here, and a hyphen there.
            if first == '-' && rest[1..].starts_with('-') {
                out.push('\\');
            }
        } else if first == '[' {
            in_class = true;
            // A bracket that comes first is a member.
            let opening = ["[^]", "[]", "[^", "["].into_iter().find(|text| rest.starts_with(text));
            let opening = opening.unwrap_or("[");
            out.push_str(&opening.replace(']', "\\]"));
            rest = &rest[opening.len()..];
            continue;
        } else if first == '{' && !is_repetition(rest) {
            out.push('\\');
        }
        out.push(first);
        rest = &rest[length..];
    }
    out
}

fn escape(escaped: char, in_class: bool) -> Option<&'static str> {
    match (escaped, in_class) {
        ('d', false) => Some("[0-9]"),
        ('d', true) => Some("0-9"),
        ('D', _) => Some("[^0-9]"),
        ('w', false) => Some("[0-9A-Za-z_]"),
        ('w', true) => Some("0-9A-Za-z_"),
        ('W', _) => Some("[^0-9A-Za-z_]"),
        ('s', false) => Some("[\\t\\n\\f\\r ]"),
        ('s', true) => Some("\\t\\n\\f\\r "),
        ('S', _) => Some("[^\\t\\n\\f\\r ]"),
        ('b', false) => Some("(?-u:\\b)"),
        ('B', false) => Some("(?-u:\\B)"),
        ('<', _) => Some("<"),
        ('>', _) => Some(">"),
        _ => None,
    }
}

/// `{3}`, `{3,}` and `{3,5}`; any other brace is a character.
fn is_repetition(text: &str) -> bool {
    let Some((inside, _)) = text[1..].split_once('}') else { return false };
    let (low, high) = inside.split_once(',').unwrap_or((inside, ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    !low.is_empty() && is_number(low) && is_number(high)
}
