//! A spec and how it went, from the report that ginkgo writes.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spec {
    /// All texts that lead to it, as `--focus` sees them.
    pub name: String,
    /// May not share the cluster with others.
    pub is_serial: bool,
    /// What went wrong; none if it passed, or if it did not run at all.
    pub problem: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Suite {
    #[serde(default)]
    spec_reports: Option<Vec<Report>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Report {
    #[serde(default)]
    container_hierarchy_texts: Option<Vec<String>>,
    leaf_node_type: String,
    #[serde(default)]
    leaf_node_text: String,
    state: String,
    #[serde(default)]
    failure: Option<Failure>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Failure {
    #[serde(default)]
    message: String,
}

/// The specs of a report that were chosen; those that a filter left out are not in the answer.
pub fn read(report: &Path) -> Result<Vec<Spec>> {
    let file = File::open(report).with_context(|| format!("open {}", report.display()))?;
    let suites: Vec<Suite> = serde_json::from_reader(BufReader::new(file))
        .with_context(|| format!("{} is not understood", report.display()))?;
    let reports = suites.into_iter().flat_map(|suite| suite.spec_reports.unwrap_or_default());
    Ok(reports.filter(|report| report.leaf_node_type == "It").filter_map(Report::spec).collect())
}

impl Report {
    fn spec(self) -> Option<Spec> {
        let mut texts = self.container_hierarchy_texts.unwrap_or_default();
        texts.push(self.leaf_node_text);
        let name = texts.join(" ");
        let message = self.failure.map(|failure| one_line(&failure.message)).unwrap_or_default();
        let problem = match self.state.as_str() {
            "passed" => None,
            // Left out by a filter; a spec that skips itself says why.
            "skipped" | "pending" if message.is_empty() => return None,
            state => Some(format!("{state}: {message}")),
        };
        Some(Spec { is_serial: name.contains("[Serial]"), name, problem })
    }
}

impl Spec {
    /// `sig-cli` of `[sig-cli] Kubectl client …`.
    pub fn sig(&self) -> &str {
        self.name.strip_prefix('[').and_then(|rest| rest.split_once(']')).map_or("others", |(sig, _)| sig)
    }
}

/// A message of many lines, in one.
fn one_line(message: &str) -> String {
    message.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub fn spec(name: &str, problem: Option<&str>) -> Spec {
        Spec { name: name.to_owned(), is_serial: false, problem: problem.map(str::to_owned) }
    }

    #[test]
    fn a_report_gives_the_chosen_specs_with_what_went_wrong() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("report.json");
        let it = |text: &str, state: &str, message: &str| {
            format!(
                r#"{{"ContainerHierarchyTexts":["[sig-apps] Job"],"LeafNodeType":"It","LeafNodeText":"{text}",
                   "State":"{state}","Failure":{{"Message":"{message}"}}}}"#
            )
        };
        let reports = [
            it("runs", "passed", ""),
            it("ends [Serial]", "failed", "Expected\\n  true"),
            it("of another focus", "skipped", ""),
            it("needs a GPU", "skipped", "no GPU"),
            r#"{"ContainerHierarchyTexts":null,"LeafNodeType":"BeforeSuite","State":"passed"}"#.to_owned(),
        ];
        std::fs::write(&path, format!(r#"[{{"SpecReports":[{}]}}]"#, reports.join(","))).unwrap();
        let specs = read(&path).unwrap();
        let shown: Vec<_> = specs
            .iter()
            .map(|spec| (spec.sig(), spec.name.as_str(), spec.is_serial, spec.problem.as_deref()))
            .collect();
        assert_eq!(
            shown,
            [
                ("sig-apps", "[sig-apps] Job runs", false, None),
                ("sig-apps", "[sig-apps] Job ends [Serial]", true, Some("failed: Expected true")),
                ("sig-apps", "[sig-apps] Job needs a GPU", false, Some("skipped: no GPU")),
            ]
        );
    }
}
