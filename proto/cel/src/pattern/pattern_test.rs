//! Patterns against Go's verdicts, and their budgets.

use serde_json::{Value, json};

use super::{Budget, Exhausted, Pattern, PatternError};

fn plenty() -> Budget {
    Budget::new(u64::MAX)
}

/// `testdata/patterns.go` writes the file.
#[test]
fn patterns_mean_what_they_mean_in_go() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/testdata/patterns.jsonl");
    let cases = std::fs::read_to_string(path).unwrap();
    assert!(cases.lines().count() > 1000);
    let mut differences = Vec::new();
    for line in cases.lines() {
        let wanted: Value = serde_json::from_str(line).unwrap();
        let (source, text) = (wanted[0].as_str().unwrap(), wanted[1].as_str().unwrap());
        let found = match Pattern::compile(source, &mut plenty()) {
            Err(error) => json!([source, error.to_string()]),
            Ok(pattern) => {
                let mut budget = plenty();
                let matches = pattern.matches(text, &mut budget).unwrap().map(Result::unwrap);
                let matches: Vec<[usize; 2]> = matches.map(|found| [found.start, found.end]).collect();
                assert_eq!(pattern.is_match(text, &mut plenty()), Ok(!matches.is_empty()), "{line}");
                json!([source, text, matches])
            }
        };
        if found != wanted {
            differences.push(format!("Go:   {wanted}\nours: {found}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn a_repeated_class_is_stored_once() {
    let pattern = Pattern::compile(r"^\pL{1,1000}$", &mut plenty()).unwrap();
    assert!(pattern.bytes() < 40_000, "{}", pattern.bytes());
    assert_eq!(pattern.is_match(&"é".repeat(1000), &mut plenty()), Ok(true));
    assert_eq!(pattern.is_match(&"é".repeat(1001), &mut plenty()), Ok(false));
}

#[test]
fn compiling_is_bounded() {
    for source in [".{1000}".repeat(2000), r"(?i)[\x00-\x{10FFFF}]".repeat(400), "(".repeat(1 << 20)] {
        assert!(matches!(Pattern::compile(&source, &mut plenty()), Err(PatternError::TooLarge(_))));
    }
    let deep = "(?:".repeat(50_000) + "a" + &")".repeat(50_000);
    assert_eq!(Pattern::compile(&deep, &mut plenty()).unwrap().is_match("a", &mut plenty()), Ok(true));
}

#[test]
fn a_search_stops_when_its_budget_is_used_up() {
    let pattern = Pattern::compile("a{0,1000}b", &mut plenty()).unwrap();
    assert_eq!(pattern.is_match(&"a".repeat(100_000), &mut Budget::new(100_000)), Err(Exhausted));
}

#[test]
fn patterns_of_the_former_syntax_keep_their_meaning() {
    for (source, good, bad) in
        [(r"^\u00e9+$", "éé", "e"), ("(?x) ^a b$", "ab", "a b"), ("^(a|bc)++$", "abc", "b")]
    {
        assert!(Pattern::compile(source, &mut plenty()).is_err(), "{source}");
        let pattern = Pattern::compile_former(source, &mut plenty()).unwrap();
        assert_eq!([good, bad].map(|text| pattern.is_match(text, &mut plenty())), [Ok(true), Ok(false)]);
    }
    assert!(Pattern::compile_former("(", &mut plenty()).is_none());
}
