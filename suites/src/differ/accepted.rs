//! The differences that are deliberate: `accepted.yaml`, whose entries each name a row of `docs/divergence.md`.

use std::path::Path;

use anyhow::{Context, Result};
use regex::Regex;
use serde::Deserialize;

use super::compare::Difference;
use super::data;
use super::script::Script;

#[derive(Default)]
pub(super) struct Accepted(Vec<(Entry, Patterns)>);

struct Patterns {
    matches: Regex,
    sent: Regex,
    sent_before: Option<Regex>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry {
    /// The start of the row's first column.
    pub divergence: String,
    /// A pattern for the text `CAUSE | REQUEST | UPSTREAM | BALSA`.
    matches: String,
    /// The resources to which the entry applies; empty for all.
    #[serde(default)]
    resources: Vec<String>,
    /// A pattern that the body of the request must match.
    #[serde(default)]
    sent: String,
    /// A pattern that the body of an earlier request must match.
    sent_before: Option<String>,
    /// The servers now hold different objects, so the rest of the script is not compared.
    #[serde(default)]
    pub stops: bool,
    /// Both servers must also report one error alike.
    #[serde(default)]
    common_error: bool,
    /// The entry covers a whole class of differences, so it does not excuse one in a recorded script.
    #[serde(default)]
    broad: bool,
}

impl Accepted {
    pub fn read(folder: &Path) -> Result<Self> {
        let entries = data::read::<Vec<Entry>>(folder, "accepted.yaml")?.into_iter().map(|entry| {
            let compiled = |pattern| Regex::new(pattern).context("a pattern in accepted.yaml");
            let patterns = Patterns {
                matches: compiled(&entry.matches)?,
                sent: compiled(&entry.sent)?,
                sent_before: entry.sent_before.as_deref().map(compiled).transpose()?,
            };
            Ok((entry, patterns))
        });
        entries.collect::<Result<_>>().map(Self)
    }

    pub fn without_broad_entries(mut self) -> Self {
        self.0.retain(|(entry, _)| !entry.broad);
        self
    }

    /// The entry that explains the difference.
    pub fn entry(&self, script: &Script, difference: &Difference) -> Option<&Entry> {
        let (resource, step) = (script.resource(), &script.steps[difference.step]);
        let was_sent = |pattern: &Regex| {
            script.steps[..difference.step].iter().any(|step| pattern.is_match(&step.body.to_string()))
        };
        // An object differs in protobuf in the same ways, however it is read.
        let head = if difference.cause.contains(" protobuf field ") {
            "get-protobuf".to_owned()
        } else {
            step.head()
        };
        let text = format!("{} | {head} | {} | {}", difference.cause, difference.upstream, difference.balsa);
        let applies =
            |entry: &Entry| entry.resources.is_empty() || entry.resources.iter().any(|name| name == resource);
        self.0
            .iter()
            .find(|(entry, patterns)| {
                applies(entry)
                    && (difference.has_common_error || !entry.common_error)
                    && patterns.matches.is_match(&text)
                    && patterns.sent.is_match(&step.body.to_string())
                    && patterns.sent_before.as_ref().is_none_or(was_sent)
            })
            .map(|(entry, _)| entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_accepted_difference_is_documented() {
        let folder = Path::new(data::FOLDER);
        let page = std::fs::read_to_string(folder.join("../../docs/divergence.md")).unwrap();
        for (Entry { divergence: row, .. }, _) in Accepted::read(folder).unwrap().0 {
            assert!(
                page.contains(&format!("\n| {row}")),
                "docs/divergence.md has no row that starts with {row:?}"
            );
        }
    }
}
