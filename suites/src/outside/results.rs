//! The results of a suite so far. They are saved after each test, so that a run can be resumed.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_base::atomic_file;
use regex::Regex;

use crate::conformance::spec::Spec;

const FILE: &str = "results.json";

pub struct Results {
    file: PathBuf,
    /// A Go test is one spec, or has ginkgo's specs.
    tests: BTreeMap<String, Vec<Spec>>,
}

impl Results {
    pub fn clear(folder: &Path) -> Result<Self> {
        let results = Self { file: folder.join(FILE), tests: BTreeMap::new() };
        results.save().map(|()| results)
    }

    pub fn load(folder: &Path) -> Result<Self> {
        let file = folder.join(FILE);
        let failed = || format!("read {}", file.display());
        let tests = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => BTreeMap::new(),
            json => serde_json::from_slice(&json.with_context(failed)?).with_context(failed)?,
        };
        Ok(Self { file, tests })
    }

    /// `None` if the test has not run.
    pub fn has_passed(&self, test: &str) -> Option<bool> {
        Some(self.tests.get(test)?.iter().all(|spec| spec.problem.is_none()))
    }

    pub fn specs(&self, focus: Option<&Regex>) -> Vec<Spec> {
        let chosen = self.tests.iter().filter(|(test, _)| focus.is_none_or(|focus| focus.is_match(test)));
        chosen.flat_map(|(_, specs)| specs).cloned().collect()
    }

    pub fn record(&mut self, test: String, specs: Vec<Spec>) -> Result<()> {
        self.tests.insert(test, specs);
        self.save()
    }

    fn save(&self) -> Result<()> {
        atomic_file::write(&self.file, &serde_json::to_vec_pretty(&self.tests)?, atomic_file::PUBLIC)
            .with_context(|| format!("write {}", self.file.display()))
    }
}
