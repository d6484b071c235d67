//! Reads the output of a test binary that runs on one thread.
//!
//! The binary prints `test NAME ... ` when a test starts. The word that follows is not read, because a test's child processes
//! write to the same file. The list of failures and the totals at the end are read instead.

/// Where the line that announces the start of `test` begins.
pub fn start_of(output: &str, test: &str) -> Option<usize> {
    output.find(&format!("test {test} "))
}

/// The totals and failures that a binary prints after its last test.
#[derive(Debug, PartialEq, Eq)]
pub struct Conclusion<'a> {
    pub passed: usize,
    pub ignored: usize,
    pub failures: Vec<&'a str>,
}

pub fn conclusion(output: &str) -> Option<Conclusion<'_>> {
    let (before, totals) = output.rsplit_once("\ntest result: ")?;
    let count = |word: &str| totals.split_once(word)?.0.rsplit(' ').next()?.parse::<usize>().ok();
    let failures = before.trim_end().lines().rev().take(count(" failed;")?).map(str::trim).collect();
    Some(Conclusion { passed: count(" passed;")?, ignored: count(" ignored;")?, failures })
}

/// Returns the output of a failed test, which the binary repeats after the last test.
pub fn failure_of<'a>(output: &'a str, test: &str) -> &'a str {
    let headings = [format!("\n---- {test} stdout ----\n"), format!("\n---- {test} ----\n")];
    let Some((_, rest)) = headings.iter().find_map(|heading| output.split_once(heading)) else { return "" };
    let end = ["\n---- ", "\nfailures:\n"].iter().filter_map(|next| rest.find(next)).min();
    &rest[..end.unwrap_or(rest.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "
running 3 tests
test a ... a child says ok
FAILED
test ab ... FAILED
test c ... ignored

failures:

---- a stdout ----
first

---- ab ----
second

failures:
    a
    ab

test result: FAILED. 0 passed; 2 failed; 1 ignored; 0 measured; 9 filtered out; finished in 0.01s
";

    #[test]
    fn failures_come_from_the_list_at_the_end() {
        assert_eq!(conclusion(OUTPUT), Some(Conclusion { passed: 0, ignored: 1, failures: vec!["ab", "a"] }));
        assert_eq!([failure_of(OUTPUT, "a"), failure_of(OUTPUT, "ab")], ["first\n", "second\n"]);
        assert!(start_of(OUTPUT, "a").unwrap() < start_of(OUTPUT, "ab").unwrap());
    }

    #[test]
    fn a_binary_that_stopped_early_has_no_conclusion() {
        assert_eq!(conclusion(&OUTPUT[..60]), None);
    }
}
