//! Starts jobs in their order, whenever the loads of those that run leave room.

use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use crate::job::{Job, Running, TestResult};
use crate::plan::ONE_CORE;
use crate::report;

/// The resolution of the tests' times.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Loads are averages, so the cores stay busy only if the sum is above their capacity.
const LOAD_PER_CORE: usize = ONE_CORE * 3 / 2;
/// More clusters at a time would exhaust the kernel's default limits, such as that on inotify instances.
const MOST_CORES: usize = 4;

pub fn run(jobs: Vec<Job>, cores: usize, logs: &Path) -> Result<Vec<TestResult>> {
    let capacity = cores.min(MOST_CORES) * LOAD_PER_CORE;
    let total: usize = jobs.iter().map(|job| job.tests.len()).sum();
    let mut waiting = VecDeque::from(jobs);
    let mut running: Vec<Running> = Vec::new();
    let mut results = Vec::new();
    let mut started = 0;
    while !waiting.is_empty() || !running.is_empty() {
        while let Some(job) = take_next(&mut waiting, running.iter().map(|it| it.job.load).sum(), capacity) {
            started += 1;
            let name = format!("{started:03}-{}.log", job.binary.label.replace('/', "-"));
            running.push(job.start(logs.join(name))?);
        }
        std::thread::sleep(POLL_INTERVAL);
        for mut process in std::mem::take(&mut running) {
            let Some(finished) = process.poll()? else {
                running.push(process);
                continue;
            };
            let done = results.len() + finished.results.len();
            print!("[{done:4}/{total}] {}", report::job(&finished.results, &process.log));
            results.extend(finished.results);
            waiting.extend(finished.rest);
        }
    }
    Ok(results)
}

/// Takes the first job that fits. One that is larger than the machine runs alone.
fn take_next<'a>(waiting: &mut VecDeque<Job<'a>>, load: usize, capacity: usize) -> Option<Job<'a>> {
    let place = waiting.iter().position(|job| load + job.load.min(capacity) <= capacity)?;
    waiting.remove(place)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::binary::Binary;
    use crate::job::Outcome;

    /// Prints what libtest prints. A test's name says what it does.
    const FAKE_BINARY: &str = r#"
        printf '\nrunning\n'
        passed=0 ignored=0 failed=0 failures=""
        for test in first fails crashes ignored exits last; do
          [[ " $* " != *" --skip=$test "* ]] || continue
          printf 'test %s ... ' "$test"
          case $test in
            crashes) echo 'stack overflow'; kill -ABRT $$ ;;
            exits) exit 0 ;;
            fails) echo FAILED; failed=1 failures=$'\nfailures:\n\n---- fails stdout ----\nthe reason\n\nfailures:\n    fails\n' ;;
            ignored) echo ignored; ignored=1 ;;
            *) echo ok; passed=$((passed + 1)) ;;
          esac
        done
        printf '%s\ntest result: done. %s passed; %s failed; %s ignored; 0 measured\n' "$failures" $passed $failed $ignored
        exit $failed
    "#;

    #[test]
    fn every_test_gets_one_result_although_its_neighbours_end_the_process() {
        let folder = tempfile::tempdir().unwrap();
        let executable = folder.path().join("fake");
        // A file that this process had open for writing could be inherited by another test's child, and would not start.
        let mut write = std::process::Command::new("sh");
        write.args(["-c", r#"printf '#!/bin/bash%s' "$1" >"$0" && chmod +x "$0""#]).arg(&executable);
        assert!(write.arg(FAKE_BINARY).status().unwrap().success());
        let tests = vec!["first", "fails", "crashes", "ignored", "exits", "last"];
        let names = tests.iter().map(ToString::to_string).collect();
        let binary =
            Binary { executable, package_dir: folder.path().into(), tests: names, label: "fake".into() };

        let results = run(vec![Job { binary: &binary, tests, load: 1 }], 1, folder.path()).unwrap();

        let outcome = |name: &str| match &results.iter().find(|result| result.name == name).unwrap().outcome {
            Outcome::Failed { output } => output.clone(),
            other => format!("{other:?}"),
        };
        assert_eq!(results.len(), 6);
        assert_eq!(["first", "ignored", "last"].map(outcome), ["Passed", "Ignored", "Passed"]);
        assert!(outcome("fails").contains("the reason"));
        assert!(outcome("crashes").contains("stack overflow") && outcome("crashes").contains("SIGABRT"));
        assert!(outcome("exits").contains("exit status: 0"));
    }

    #[test]
    fn a_small_job_fills_the_gap_and_a_huge_one_runs_alone() {
        let binary = Binary::default();
        let jobs = [900, 100, 40].map(|load| Job { binary: &binary, tests: Vec::new(), load });
        let mut waiting = VecDeque::from(jobs);
        let mut next = |load| take_next(&mut waiting, load, 150).map(|job| job.load);
        assert_eq!([next(100), next(140), next(0), next(900)], [Some(40), None, Some(900), None]);
    }
}
