//! Runs some tests of one binary in one process, one after another, and notes when each starts.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::binary::Binary;
use crate::transcript::{self, Conclusion};

/// A test that takes longer is killed. The slowest of `./dev test --all` needs less than half of this on two cores.
const TEST_TIMEOUT: Duration = Duration::from_secs(30 * 60);

pub struct Job<'a> {
    pub binary: &'a Binary,
    /// In the binary's order.
    pub tests: Vec<&'a str>,
    /// The average use of CPU, in percent of a core.
    pub load: usize,
}

pub struct Running<'a> {
    pub job: Job<'a>,
    pub log: PathBuf,
    child: Child,
    spawned: Instant,
    /// For each test that has started: when, and where in the output.
    starts: Vec<(Instant, usize)>,
    output: String,
    output_bytes: u64,
}

#[derive(Debug)]
pub struct TestResult {
    pub binary: String,
    pub name: String,
    pub duration: Duration,
    pub outcome: Outcome,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    Ignored,
    Failed { output: String },
}

impl TestResult {
    pub fn is_failure(&self) -> bool {
        matches!(self.outcome, Outcome::Failed { .. })
    }
}

/// The results of a process, and a job for the tests that it left undecided.
pub struct Finished<'a> {
    pub results: Vec<TestResult>,
    pub rest: Option<Job<'a>>,
}

impl<'a> Job<'a> {
    pub fn start(self, log: PathBuf) -> Result<Running<'a>> {
        let file = File::create(&log).with_context(|| format!("create {}", log.display()))?;
        let mut command = self.binary.command();
        command.args(["--test-threads=1", "--color=never", "--exact"]);
        // libtest-mimic takes only one name to run, but any number to skip.
        let others = self.binary.tests.iter().filter(|test| !self.tests.contains(&test.as_str()));
        command.args(others.map(|test| format!("--skip={test}")));
        command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        let child = command.spawn().with_context(|| format!("start {}", self.binary.label))?;
        let spawned = Instant::now();
        Ok(Running {
            job: self,
            log,
            child,
            spawned,
            starts: Vec::new(),
            output: String::new(),
            output_bytes: 0,
        })
    }
}

impl<'a> Running<'a> {
    /// Does not block. Returns the results once the process has exited.
    pub fn poll(&mut self) -> Result<Option<Finished<'a>>> {
        let status = self.child.try_wait()?;
        self.read_output()?;
        let last_progress = self.starts.last().map_or(self.spawned, |(time, _)| *time);
        if status.is_none() && last_progress.elapsed() > TEST_TIMEOUT {
            self.child.kill()?;
        }
        Ok(status.map(|status| self.finish(status)))
    }

    fn read_output(&mut self) -> Result<()> {
        let bytes = fs::metadata(&self.log)?.len();
        if bytes == self.output_bytes {
            return Ok(());
        }
        self.output_bytes = bytes;
        self.output = String::from_utf8_lossy(&fs::read(&self.log)?).into_owned();
        while let Some(test) = self.job.tests.get(self.starts.len()) {
            let from = self.starts.last().map_or(0, |(_, offset)| *offset);
            let Some(offset) = transcript::start_of(&self.output[from..], test) else { break };
            self.starts.push((Instant::now(), from + offset));
        }
        Ok(())
    }

    fn finish(&self, status: ExitStatus) -> Finished<'a> {
        let Job { binary, tests, load } = &self.job;
        if let Some(conclusion) = transcript::conclusion(&self.output)
            && self.starts.len() == tests.len()
            && conclusion.passed + conclusion.ignored + conclusion.failures.len() == tests.len()
            && status.success() == conclusion.failures.is_empty()
        {
            let results = (0..tests.len()).map(|place| self.result(place, self.outcome(place, &conclusion)));
            return Finished { results: results.collect(), rest: None };
        }
        // The process died or was killed. The tests before the last one run again, because their outcomes were not printed.
        let last = self.starts.len().saturating_sub(1);
        let output = format!("{}\nthe test's process ended with {status}", self.output_during(last));
        let mut others = tests.clone();
        others.remove(last);
        Finished {
            results: vec![self.result(last, Outcome::Failed { output })],
            rest: (!others.is_empty()).then_some(Job { binary, tests: others, load: *load }),
        }
    }

    fn outcome(&self, place: usize, conclusion: &Conclusion) -> Outcome {
        let test = self.job.tests[place];
        let printed = self.output_during(place);
        if conclusion.failures.contains(&test) {
            let printed = printed.split("\nfailures:\n").next().unwrap_or_default();
            Outcome::Failed { output: format!("{printed}\n{}", transcript::failure_of(&self.output, test)) }
        } else if conclusion.ignored > 0 && printed.contains("... ignored") {
            Outcome::Ignored
        } else {
            Outcome::Passed
        }
    }

    fn output_during(&self, place: usize) -> &str {
        let offset = |place: usize| self.starts.get(place).map(|(_, offset)| *offset);
        &self.output[offset(place).unwrap_or(0)..offset(place + 1).unwrap_or(self.output.len())]
    }

    fn result(&self, place: usize, outcome: Outcome) -> TestResult {
        let time = |place: usize| self.starts.get(place).map(|(time, _)| *time);
        TestResult {
            binary: self.job.binary.label.clone(),
            name: self.job.tests[place].to_owned(),
            duration: time(place + 1).unwrap_or_else(Instant::now) - time(place).unwrap_or(self.spawned),
            outcome,
        }
    }
}
