//! The differences of a run, grouped by cause, and how they are printed.

use std::collections::{BTreeMap, BTreeSet};

use super::compare::{Comparison, Difference, quote};
use super::limits;
use super::script::Script;

#[derive(Default)]
pub(super) struct Report {
    pub requests: usize,
    scripts: usize,
    /// Scripts with at least one difference that is not accepted.
    differing_scripts: usize,
    /// The first [`limits::KEPT_SCRIPTS`] of them, whole.
    pub kept: Vec<Script>,
    /// Scripts, by the row of `docs/divergence.md`.
    accepted: BTreeMap<String, usize>,
    causes: BTreeMap<String, Cause>,
}

pub(super) struct Cause {
    pub count: usize,
    resources: BTreeSet<String>,
    /// The script in which the cause showed earliest, up to that request.
    pub script: Script,
    pub difference: Difference,
}

impl Report {
    pub fn add(&mut self, script: &Script, comparison: Comparison) {
        self.requests += comparison.steps;
        self.scripts += 1;
        self.differing_scripts += usize::from(!comparison.differences.is_empty());
        if !comparison.differences.is_empty() && self.kept.len() < limits::KEPT_SCRIPTS {
            self.kept.push(script.clone());
        }
        for row in comparison.accepted {
            *self.accepted.entry(row).or_default() += 1;
        }
        for difference in comparison.differences {
            let example = || Script { steps: script.steps[..=difference.step].to_vec(), ..script.clone() };
            if !self.causes.contains_key(&difference.cause) {
                // A long run shows its first findings before it ends.
                eprintln!("new cause: {}", describe(script, &difference));
            }
            let cause = self.causes.entry(difference.cause.clone()).or_insert_with(|| Cause {
                count: 0,
                resources: BTreeSet::new(),
                script: example(),
                difference: difference.clone(),
            });
            cause.count += 1;
            cause.resources.insert(script.resource().to_owned());
            if difference.step < cause.difference.step {
                (cause.script, cause.difference) = (example(), difference.clone());
            }
        }
    }

    /// The most frequent first.
    pub fn causes(&self) -> Vec<&Cause> {
        let mut causes: Vec<_> = self.causes.values().collect();
        causes.sort_by_key(|cause| std::cmp::Reverse(cause.count));
        causes
    }

    pub fn summary(&self) -> String {
        let Self { requests, scripts, differing_scripts, .. } = self;
        let accepted =
            self.accepted.iter().map(|(row, count)| format!("accepted in {count} scripts: {row}\n"));
        let (accepted, causes) = (accepted.collect::<String>(), self.causes.len());
        format!(
            "{accepted}{requests} requests in {scripts} scripts; {differing_scripts} scripts differ, for {causes} causes"
        )
    }
}

impl Cause {
    pub fn describe(&self) -> String {
        let mut resources: Vec<_> = self.resources.iter().take(4).cloned().collect();
        if self.resources.len() > resources.len() {
            resources.push(format!("{} more", self.resources.len() - resources.len()));
        }
        let (count, resources) = (self.count, resources.join(", "));
        format!("{count} × {}\n  seen in:  {resources}", describe(&self.script, &self.difference))
    }
}

pub(super) fn describe(script: &Script, difference: &Difference) -> String {
    let Difference { step, cause, upstream, balsa, .. } = difference;
    let (upstream, balsa) = (quote(upstream), quote(balsa));
    let request = &script.steps[*step];
    let request =
        format!("{} of {}: {} {}", step + 1, script.resource(), request.head(), quote(&request.change));
    format!("{cause}\n  request:  {request}\n  upstream: {upstream}\n  balsa:    {balsa}")
}
