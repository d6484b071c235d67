//! Formats the results of a job, and those of the whole run.

use std::cmp::Reverse;
use std::path::Path;
use std::time::Duration;

use crate::job::{Outcome, TestResult};

/// How many of the slowest tests the summary names.
const SLOWEST: usize = 10;

/// One line, and the output of each failed test.
pub fn job(results: &[TestResult], log: &Path) -> String {
    let seconds = results.iter().map(|result| result.duration).sum::<Duration>().as_secs_f64();
    let verdict = if results.iter().any(TestResult::is_failure) { "FAILED" } else { "ok" };
    let subject = match results {
        [] => String::new(),
        [only] => format!("{} {}", only.binary, only.name),
        [first, ..] => format!("{}, {} tests", first.binary, results.len()),
    };
    let mut text = format!("{verdict:6} {seconds:6.1} s  {subject}\n");
    for TestResult { binary, name, outcome, .. } in results {
        if let Outcome::Failed { output } = outcome {
            text += &format!("\n---- {binary} {name}, in {}\n{}\n\n", log.display(), output.trim());
        }
    }
    text
}

/// A line for each test, the slowest first.
pub fn times(results: &[TestResult]) -> String {
    let mut sorted = Vec::from_iter(results);
    sorted.sort_by_key(|result| Reverse(result.duration));
    let line = |it: &&TestResult| format!("{:8.1} s  {} {}\n", it.duration.as_secs_f64(), it.binary, it.name);
    sorted.iter().map(line).collect()
}

pub fn summary(results: &[TestResult], long_tests: usize, elapsed: Duration) -> String {
    let mut text = "\nThe slowest tests:\n".to_owned();
    text.extend(times(results).split_inclusive('\n').take(SLOWEST));
    let failures: Vec<_> = results.iter().filter(|result| result.is_failure()).collect();
    if !failures.is_empty() {
        text += "\nFailed:\n";
        text.extend(failures.iter().map(|result| format!("    {} {}\n", result.binary, result.name)));
    }
    let count = |outcome: Outcome| results.iter().filter(|result| result.outcome == outcome).count();
    text += &format!(
        "\n{} passed, {} failed and {} ignored, in {} min {} s\n",
        count(Outcome::Passed),
        failures.len(),
        count(Outcome::Ignored),
        elapsed.as_secs() / 60,
        elapsed.as_secs() % 60
    );
    if long_tests > 0 {
        text += &format!("{long_tests} long tests did not run; ./dev test --all runs them too\n");
    }
    text
}
