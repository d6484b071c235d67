//! Texts that the stock server accepts and refuses.

use serde_json::json;

use super::Format;

#[test]
fn texts_of_each_format() {
    let table = include_str!("../../testdata/formats.txt");
    let mut checked = 0;
    for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (verdict, rest) = line.split_once(' ').expect("a verdict");
        let (format, text) = rest.split_once(' ').unwrap_or((rest, ""));
        let known = Format::of(&json!({"type": "string", "format": format})).expect(format);
        assert_eq!(known.accepts(text), verdict == "+", "{format}: {text:?}");
        checked += 1;
    }
    assert!(checked > 100, "only {checked} texts");
}
