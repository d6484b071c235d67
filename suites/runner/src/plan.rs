//! Reads `tests/plan.toml`, which explains its fields, and divides the selected tests into jobs.

use std::num::NonZeroUsize;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::binary::Binary;
use crate::job::Job;

/// The load of a test that only computes, in percent of a core.
pub const ONE_CORE: usize = 100;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    long: Vec<Pattern>,
    privileged: Vec<Pattern>,
    #[serde(rename = "group")]
    groups: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    tests: Vec<Pattern>,
    load: usize,
    /// None: all tests of a binary run in one process.
    tests_per_process: Option<NonZeroUsize>,
}

/// `BINARY`, or `BINARY PART-OF-A-NAME`.
#[derive(Debug, Deserialize)]
struct Pattern(String);

#[derive(Default, clap::Args)]
pub struct Selection {
    /// Also run the long tests
    #[arg(long)]
    all: bool,
    /// Leave out the unit tests that need root or other tools
    #[arg(long)]
    unprivileged: bool,
    /// Run only the tests whose names contain this
    #[arg(default_value = "")]
    filter: String,
}

pub struct Work<'a> {
    /// In the order in which they should start.
    pub jobs: Vec<Job<'a>>,
    /// How many tests only `--all` would add.
    pub long_tests: usize,
}

impl Plan {
    pub fn read(path: &Path) -> Result<Self> {
        let read = || anyhow::Ok(toml::from_str(&std::fs::read_to_string(path)?)?);
        read().with_context(|| format!("read {}", path.display()))
    }

    /// A renamed test would otherwise leave its group unnoticed.
    pub fn check_patterns(&self, binaries: &[Binary]) -> Result<()> {
        let of_groups = self.groups.iter().flat_map(|group| &group.tests);
        for pattern in self.long.iter().chain(&self.privileged).chain(of_groups) {
            let has_match = |binary: &Binary| binary.tests.iter().any(|test| pattern.matches(binary, test));
            ensure!(binaries.iter().any(has_match), "{:?} in the plan matches no test", pattern.0);
        }
        Ok(())
    }

    pub fn divide<'a>(&self, binaries: &'a [Binary], selection: &Selection) -> Work<'a> {
        let others = Group { tests: Vec::new(), load: ONE_CORE, tests_per_process: None };
        let mut work = Work { jobs: Vec::new(), long_tests: 0 };
        for (place, group) in self.groups.iter().chain([&others]).enumerate() {
            for binary in binaries {
                let mut tests: Vec<&str> = binary.tests.iter().map(String::as_str).collect();
                tests.retain(|test| self.place_of_group(binary, test) == place);
                tests.retain(|test| test.contains(&selection.filter));
                if selection.unprivileged {
                    tests.retain(|test| !any_matches(&self.privileged, binary, test));
                }
                if !selection.all {
                    work.long_tests +=
                        tests.extract_if(.., |test| any_matches(&self.long, binary, test)).count();
                }
                let per_process = group.tests_per_process.map_or(usize::MAX, NonZeroUsize::get);
                let job = |tests: &[&'a str]| Job { binary, tests: tests.to_vec(), load: group.load };
                work.jobs.extend(tests.chunks(per_process).map(job));
            }
        }
        work
    }

    /// The first group that names the test, or the place behind the last group.
    fn place_of_group(&self, binary: &Binary, test: &str) -> usize {
        let found = self.groups.iter().position(|group| any_matches(&group.tests, binary, test));
        found.unwrap_or(self.groups.len())
    }
}

impl Pattern {
    fn matches(&self, binary: &Binary, test: &str) -> bool {
        let (label, part) = self.0.split_once(' ').unwrap_or((&self.0, ""));
        binary.label == label && test.contains(part)
    }
}

fn any_matches(patterns: &[Pattern], binary: &Binary, test: &str) -> bool {
    patterns.iter().any(|pattern| pattern.matches(binary, test))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN: &str = r#"
        long = ["b/t sweep"]
        privileged = ["a root"]
        group = [{ tests = ["b/t last"], load = 10 }, { tests = ["b/t"], load = 50, tests_per_process = 2 }]
    "#;

    fn binaries() -> [Binary; 2] {
        let binary = |label: &str, tests: &str| Binary {
            label: label.to_owned(),
            tests: tests.split(' ').map(str::to_owned).collect(),
            ..Binary::default()
        };
        [binary("a", "pure root sweep"), binary("b/t", "one sweep three last")]
    }

    fn divided(selection: Selection) -> String {
        let binaries = binaries();
        let work = toml::from_str::<Plan>(PLAN).unwrap().divide(&binaries, &selection);
        let job = |job: &Job| format!("{} {}: {}; ", job.binary.label, job.load, job.tests.join(" "));
        format!("{}{} long", work.jobs.iter().map(job).collect::<String>(), work.long_tests)
    }

    #[test]
    fn each_selected_test_is_in_one_job() {
        assert_eq!(
            divided(Selection::default()),
            "b/t 10: last; b/t 50: one three; a 100: pure root sweep; 1 long"
        );
        assert_eq!(
            divided(Selection { all: true, ..Selection::default() }),
            "b/t 10: last; b/t 50: one sweep; b/t 50: three; a 100: pure root sweep; 0 long"
        );
        assert_eq!(
            divided(Selection { unprivileged: true, filter: "r".to_owned(), ..Selection::default() }),
            "b/t 50: three; a 100: pure; 0 long"
        );
    }

    #[test]
    fn a_pattern_without_a_test_is_an_error() {
        let check = |text: &str| toml::from_str::<Plan>(text).unwrap().check_patterns(&binaries());
        check(PLAN).unwrap();
        let error = check(&PLAN.replace("last", "renamed")).unwrap_err();
        assert_eq!(error.to_string(), r#""b/t renamed" in the plan matches no test"#);
    }
}
