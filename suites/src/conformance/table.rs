//! What a run prints at its end: how many passed by SIG, then what did not and why.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::spec::Spec;

/// Letters of a reason; the report has all of it.
const REASON_MAX: usize = 400;

pub fn table(specs: &[Spec]) -> String {
    let mut sigs: BTreeMap<&str, Vec<&Spec>> = BTreeMap::new();
    for spec in specs {
        sigs.entry(spec.sig()).or_default().push(spec);
    }
    let mut text = format!("{:<24}{:>7}{:>7}\n", "SIG", "passed", "of");
    let counts = |specs: &[&Spec]| (specs.iter().filter(|spec| spec.problem.is_none()).count(), specs.len());
    let all: Vec<_> = specs.iter().collect();
    let rows = sigs.iter().map(|(sig, specs)| (*sig, counts(specs))).chain([("all", counts(&all))]);
    for (name, (passed, of)) in rows {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<24}{passed:>7}{of:>7}");
    }
    for (sig, specs) in sigs {
        let mut open = specs.iter().filter_map(|spec| Some((spec, spec.problem.as_ref()?))).peekable();
        if open.peek().is_some() {
            let _ = writeln!(text, "\n{sig}");
        }
        for (spec, problem) in open {
            let name = spec.name.trim_start_matches(&format!("[{sig}] "));
            let reason: String = problem.chars().take(REASON_MAX).collect();
            let _ = writeln!(text, "- {name}\n    {reason}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::spec::tests::spec;
    use super::*;

    #[test]
    fn each_sig_has_a_row_and_each_problem_a_reason() {
        let text = table(&[
            spec("[sig-cli] kubectl patches", Some("failed: timed out")),
            spec("[sig-apps] Job runs", None),
            spec("[sig-cli] kubectl applies", None),
        ]);
        let expected = "\
SIG                      passed     of
sig-apps                      1      1
sig-cli                       1      2
all                           2      3

sig-cli
- kubectl patches
    failed: timed out
";
        assert_eq!(text, expected);
    }
}
