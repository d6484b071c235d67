//! Compiles the first line as a regular expression, and searches the rest. Both ways of searching agree, and matches are
//! in order and do not split a character.

use balsa_cel::limits;
use balsa_cel::pattern::{Budget, Pattern};
use serde_json::Value;

pub(super) fn check(input: &[u8]) {
    let Some((source, text)) = super::two_parts(input) else { return };
    let budget = || Budget::new(limits::PATTERN_SIZE);
    let compiled = Pattern::compile(source, &mut budget()).ok();
    let Some(pattern) = compiled.or_else(|| Pattern::compile_former(source, &mut budget())) else { return };
    let Ok(is_match) = pattern.is_match(text, &mut budget()) else { return };
    let Ok(matches) = pattern.matches(text, &mut budget()).and_then(Iterator::collect::<Result<Vec<_>, _>>)
    else {
        return;
    };
    assert_eq!(is_match, !matches.is_empty());
    assert!(matches.iter().all(|found| text.get(found.clone()).is_some()), "{matches:?}");
    assert!(
        matches.is_sorted_by(|first, second| first.end <= second.start && first != second),
        "{matches:?}"
    );
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let cases = include_str!("../../../../proto/cel/src/testdata/patterns.jsonl").lines();
    let seed = |line| {
        let case: Value = serde_json::from_str(line).ok()?;
        Some(format!("{}\n{}", case[0].as_str()?, case[1].as_str()?).into_bytes())
    };
    cases.map(|line| seed(line).expect("a pattern and a text")).collect()
}
