//! Reduces a message to the parts that are known to hold no secret.
//!
//! A message may quote anything: runc quotes a container's command and environment, and a webhook the object that it refuses.
//! Secrets have no form by which to find them, so only the phrases of `phrases.txt` are copied.

use std::cmp::Reverse;
use std::sync::LazyLock;

use regex::Regex;

/// Stands for text that was left out.
pub const GAP: &str = "[...]";
/// In Balsa's messages, a cause or a quotation starts at one of these.
const SENTENCE_ENDS: [&str; 8] = [": ", "\n", "\"", "`", " '", "(", "{", "="];

static PHRASES: LazyLock<Regex> = LazyLock::new(|| {
    let lines = include_str!("phrases.txt").lines();
    let mut phrases = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
    // The first alternative that matches is taken.
    phrases.sort_by_key(|phrase| Reverse(phrase.len()));
    Regex::new(&format!(r"(?i-u)\b(?:{})\b{{end-half}}", phrases.join("|"))).expect("the phrases are tested")
});

/// For the text of another program, or of unknown origin.
pub fn of_foreign(text: &str) -> String {
    let gap = |between: &str| between.contains(char::is_alphanumeric).then_some(GAP);
    let mut kept = Vec::new();
    let mut end = 0;
    for phrase in PHRASES.find_iter(text) {
        kept.extend(gap(&text[end..phrase.start()]));
        kept.push(phrase.as_str());
        end = phrase.end();
    }
    kept.extend(gap(&text[end..]));
    kept.join(" ")
}

/// For a message of Balsa, which starts with a sentence of its own and may go on with another program's.
pub fn of_own(text: &str) -> String {
    let end = SENTENCE_ENDS.iter().filter_map(|mark| text.find(mark)).min().unwrap_or(text.len());
    let (sentence, rest) = text.split_at(end);
    match of_foreign(rest) {
        rest if rest.is_empty() => sentence.to_owned(),
        rest => format!("{}: {rest}", sentence.trim_end_matches([' ', ':'])),
    }
}

/// For a finding of `balsa status`, which may start with the name of a machine.
pub fn of_finding(text: &str) -> String {
    let is_name = |name: &str| name.chars().all(|it| it.is_ascii_alphanumeric() || ".-".contains(it));
    match text.split_once(": ") {
        Some((name, problem)) if is_name(name) => format!("{name}: {}", of_own(problem)),
        _ => of_own(text),
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom;

    use super::*;

    #[test]
    fn the_cause_stays_and_the_quotation_goes() {
        for (text, kept) in [
            (
                r#"runc create failed: unable to start container process: exec: "db -p hunter2": executable file not found in $PATH"#,
                "runc create failed unable to start container process [...] executable file not found [...]",
            ),
            (
                r#"invalid environment variable "PW=hunter2\x00": contains nul byte (\x00)"#,
                "invalid environment variable [...] contains nul byte [...]",
            ),
            ("0/2 nodes are available: 2 Insufficient cpu.", "0/2 nodes are available 2 Insufficient cpu"),
            (r#"secret "db" not found"#, r#"secret "db" not found"#),
            ("dial tcp 10.0.0.1:5432: pässword", "dial tcp 10.0.0.1:5432 [...]"),
            ("forbiddenfruit", GAP),
            ("", ""),
        ] {
            assert_eq!(of_foreign(text), kept);
        }
        assert_eq!(of_own("leadership lost"), "leadership lost");
        assert_eq!(
            of_finding("m1: the backup failed: hunter2: timed out"),
            "m1: the backup failed: [...] timed out"
        );
    }

    #[test]
    fn no_mixture_of_phrases_and_punctuation_carries_a_secret() {
        let words = Vec::from_iter(include_str!("phrases.txt").split(['\n', '|', '(', ')']));
        let marks = [" ", ": ", "\"", "=", "\n", ", ", "'"];
        for seed in 0..500 {
            let mut random = StdRng::seed_from_u64(seed);
            let mut pick = |from: &[&'static str]| *from.choose(&mut random).unwrap();
            let text = [pick(&words), pick(&marks), "hunter2", pick(&marks), pick(&words)].concat();
            assert!(!of_foreign(&text).contains("hunter"), "seed {seed}: {text}");
            assert!(!of_own(&format!("it failed: {text}")).contains("hunter"), "seed {seed}: {text}");
        }
    }
}
