//! Rewrites the YAML that kube-apiserver's parser reads differently from ours.

use serde_saphyr::Error;

/// Indents a quoted text beyond any mapping that people write.
const CONTINUATION_INDENT: usize = 64;

/// Rewrites the place of an error that upstream's parser does not have. None for any other error.
pub(super) fn repaired(text: &str, error: &Error) -> Option<String> {
    if matches!(error, Error::MultipleDocuments { .. }) {
        return without_empty_documents(text);
    }
    let (at, _) = text.char_indices().nth(error.location()?.span().offset().try_into().ok()?)?;
    let (before, after) = text.split_at(at);
    let message = error.to_string();
    if message.contains("comments must be separated") {
        Some(format!("{before} {after}"))
    } else if message.contains("indentation in multiline quoted scalar") {
        Some(format!("{before}{}{after}", " ".repeat(CONTINUATION_INDENT)))
    } else if message.contains("cannot start with '-'") {
        Some(format!("{before}'-'{}", after.strip_prefix('-')?))
    } else if matches!(error, Error::NonFiniteFloat { .. })
        && after.starts_with(|first: char| first.is_ascii_digit())
    {
        // A commit such as 12345e678 is a string if it is too large for a number.
        let end = after
            .find(|next: char| !next.is_ascii_alphanumeric() && !".+-_".contains(next))
            .unwrap_or(after.len());
        Some(format!("{before}'{}'{}", &after[..end], &after[end..]))
    } else {
        None
    }
}

/// Templates often end with a separator and comments.
fn without_empty_documents(text: &str) -> Option<String> {
    let is_empty = |line: &&str| matches!(line.split('#').next().unwrap_or_default().trim(), "" | "---");
    let lines: Vec<_> = text.split_inclusive('\n').collect();
    let tail = lines.len() - lines.iter().copied().rev().take_while(is_empty).count();
    let separator = tail + lines[tail..].iter().position(|line| line.starts_with("---"))?;
    Some(lines[..separator].concat())
}

/// Makes a block text strip its line break if the body ends in it without one. Our parser would add one.
pub(super) fn with_stripped_end(text: &str) -> Option<String> {
    if text.rsplit('\n').next()?.trim().is_empty() {
        return None;
    }
    let mut least_indent = None;
    let mut indicator = None;
    let mut start = text.len() + 1;
    for line in text.rsplit('\n') {
        start -= line.len() + 1;
        if line.trim().is_empty() {
            continue;
        }
        // A block text can hold lines that look like a header, so the outermost header counts.
        if let Some((column, at)) = block_header(line)
            && least_indent.is_some_and(|indent| column < indent)
        {
            indicator = Some(start + at);
        }
        let indent = line.len() - line.trim_start().len();
        least_indent = Some(indent.min(least_indent.unwrap_or(indent)));
    }
    let (head, rest) = text.split_at(indicator? + 1);
    let (flags, rest) = rest.split_at(rest.find(char::is_whitespace)?);
    Some(format!("{head}{}-{rest}", flags.replace(['+', '-'], "")))
}

/// For a line that begins a block text: the column of its key or dash, and the place of its `|` or `>`.
fn block_header(line: &str) -> Option<(usize, usize)> {
    let line = line.split(" #").next()?.trim_end();
    let (before, indicator) = line.rsplit_once(' ')?;
    let flags = indicator.strip_prefix(['|', '>'])?;
    if before.trim_start().starts_with('#') || !flags.chars().all(|flag| "+-123456789".contains(flag)) {
        return None;
    }
    let column = match before.trim_start_matches([' ', '-']) {
        "" => before.rfind('-')?,
        key if key.trim_end().ends_with(':') => before.len() - key.len(),
        _ => return None,
    };
    Some((column, before.len() + 1))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::body::read_yaml;

    #[test]
    fn yaml_is_read_as_upstream_reads_it() {
        for (text, expected) in [
            ("a: |\n  b", json!({ "a": "b" })),
            ("a: |\n  b\n", json!({ "a": "b\n" })),
            ("a: >+ # c\n  b\n\n  c", json!({ "a": "b\nc" })),
            ("a: |\n  b: |\n    c", json!({ "a": "b: |\n  c" })),
            ("a:\n- b: |\n    c\n  d: e", json!({ "a": [{ "b": "c\n", "d": "e" }] })),
            ("a:\n- |\n  b", json!({ "a": ["b"] })),
            ("a: |\n  b\n# c", json!({ "a": "b\n" })),
            ("ü: \"b\"#c\nd: 'e'#f", json!({ "ü": "b", "d": "e" })),
            ("a: [cat, -]\nb: 12345e678\n", json!({ "a": ["cat", "-"], "b": "12345e678" })),
            ("a: b\n---\n# Source: c\n---\n", json!({ "a": "b" })),
            ("a:\n  b: \"c\nd\ne\"", json!({ "a": { "b": "c d e" } })),
        ] {
            assert_eq!(read_yaml::<Value>(text.as_bytes()), Ok(expected), "{text}");
        }
        let aliases = format!("a: &x 1\nb: [{}]", ["*x"; 300].join(", "));
        assert_eq!(read_yaml::<Value>(aliases.as_bytes()).unwrap()["b"][299], 1);
        assert_eq!(
            read_yaml::<Value>(b"a: b\n---\nc: d\n").unwrap_err(),
            "yaml: there are several documents: send one object"
        );
    }
}
