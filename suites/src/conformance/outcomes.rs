//! How each spec went the last time that it ran: what `--open` goes by. Kept in the build folder.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::spec::Spec;

pub struct Outcomes {
    file: PathBuf,
    /// By the spec's name: what went wrong, or nothing if it passed.
    problems: BTreeMap<String, Option<String>>,
}

impl Outcomes {
    /// Without a file, nothing has run yet.
    pub fn load(folder: &Path) -> Result<Self> {
        let file = folder.join("outcomes.json");
        let problems = match std::fs::read(&file) {
            Ok(text) => serde_json::from_slice(&text)
                .with_context(|| format!("{} is not understood", file.display()))?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => BTreeMap::new(),
            Err(error) => return Err(error).with_context(|| format!("read {}", file.display())),
        };
        Ok(Self { file, problems })
    }

    /// Ran, and did not pass.
    pub fn is_open(&self, spec: &Spec) -> bool {
        self.problems.get(&spec.name).is_some_and(Option::is_some)
    }

    /// Replaces what is known of these and keeps the rest.
    pub fn note(&mut self, specs: &[Spec]) -> Result<()> {
        self.problems.extend(specs.iter().map(|spec| (spec.name.clone(), spec.problem.clone())));
        let text = serde_json::to_vec_pretty(&self.problems).context("write down the outcomes")?;
        std::fs::write(&self.file, text).with_context(|| format!("write {}", self.file.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::super::spec::tests::spec;
    use super::*;

    #[test]
    fn a_run_replaces_what_is_known_of_its_own_specs_alone() {
        let folder = tempfile::tempdir().unwrap();
        let note = |specs: &[Spec]| Outcomes::load(folder.path()).unwrap().note(specs).unwrap();
        note(&[spec("a", Some("failed")), spec("b", Some("failed")), spec("c", None)]);
        note(&[spec("b", None)]);
        let outcomes = Outcomes::load(folder.path()).unwrap();
        let open = ["a", "b", "c", "never ran"].map(|name| outcomes.is_open(&spec(name, None)));
        assert_eq!(open, [true, false, false, false]);
    }
}
