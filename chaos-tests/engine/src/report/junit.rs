//! The verdict as JUnit XML, with one test case for each property. An undecided one is an error, so that CI does not pass it.

use super::page::{escape, push};
use super::verdict::Verdict;

pub fn document(name: &str, verdict: &Verdict) -> String {
    // XML has no notation for most control characters.
    let text = |raw: &str| escape(&raw.replace(|one: char| one.is_control() && one != '\n', " "));
    let (name, mut cases, mut failures, mut errors) = (text(name), String::new(), 0, 0);
    for (property, check) in &verdict.checks {
        push(&mut cases, format_args!("<testcase classname=\"{name}\" name=\"{property}\">"));
        if let Some(violation) = check.violations.first() {
            failures += 1;
            push(
                &mut cases,
                format_args!("<failure message=\"VIOLATED\">{}</failure>", text(&violation.text)),
            );
        } else if !check.undecided.is_empty() {
            errors += 1;
            push(
                &mut cases,
                format_args!("<error message=\"UNDECIDED\">{}</error>", text(&check.undecided.join("\n"))),
            );
        }
        push(
            &mut cases,
            format_args!("<system-out>{}</system-out></testcase>\n", text(&check.notes.join("\n"))),
        );
    }
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"{name}\" tests=\"{}\" failures=\"{failures}\" errors=\"{errors}\">\n{cases}</testsuite>\n",
        verdict.checks.len()
    )
}
