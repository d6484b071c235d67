//! The specs of a suite that are known not to pass. Only two reasons are allowed, and a fault of Balsa is neither.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::conformance::spec::Spec;

/// The names of specs, under their explanation.
type Explained = BTreeMap<String, Vec<String>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Expected {
    /// Upstream's binaries do not pass these in the same lab.
    upstream_fails: Explained,
    /// These test upstream's internals: files, log texts, names of hooks.
    internals: Explained,
}

impl Expected {
    pub fn load(suite: &str) -> Result<Self> {
        let path = format!("{}/expected/{suite}.yaml", env!("CARGO_MANIFEST_DIR"));
        let failed = || format!("read {path}");
        serde_saphyr::from_str(&std::fs::read_to_string(&path).with_context(failed)?).with_context(failed)
    }

    pub fn of_upstream(self) -> Self {
        Self { internals: Explained::new(), ..self }
    }

    /// If `specs` are the whole suite, the list may name no others.
    pub fn differences(&self, specs: &[Spec], is_whole: bool) -> Vec<String> {
        let listed: BTreeSet<_> =
            self.upstream_fails.values().chain(self.internals.values()).flatten().collect();
        let wrong =
            specs.iter().filter_map(|Spec { name, problem, .. }| match (problem, listed.contains(name)) {
                (Some(problem), false) => Some(format!("did not pass: {name}\n    {problem:.400}")),
                (None, true) => Some(format!("passed, but is listed: {name}")),
                (Some(_), true) | (None, false) => None,
            });
        let unknown = listed.iter().filter(|name| is_whole && !specs.iter().any(|spec| spec.name == ***name));
        wrong.chain(unknown.map(|name| format!("is listed, but not in the suite: {name}"))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conformance::spec::tests::spec;

    #[test]
    fn a_result_differs_in_either_direction() {
        let list = "{upstream-fails: {why: [known, gone]}, internals: {why: [mended]}}";
        let expected: Expected = serde_saphyr::from_str(list).unwrap();
        let specs =
            [spec("good", None), spec("known", Some("x")), spec("new", Some("y")), spec("mended", None)];
        let all = [
            "did not pass: new\n    y",
            "passed, but is listed: mended",
            "is listed, but not in the suite: gone",
        ];
        assert_eq!(expected.differences(&specs, true), all);
        assert_eq!(expected.differences(&specs, false), all[..2]);
    }
}
