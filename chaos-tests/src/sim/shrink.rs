//! Makes the schedule of a failing run smaller: faults are left out as long as the run still fails in the same way.

use anyhow::{Result, bail};

use super::run::{Experiment, Faults, Outcome};
pub use crate::compat::sim::shrink;

impl Experiment {
    /// The faults that are left, by their place in the whole schedule, and the run with these.
    pub fn shrink(&self, property: &str) -> Result<(Vec<usize>, Outcome)> {
        let mut kept: Vec<usize> = match &self.options.faults {
            Faults::Only(keep) => keep.clone(),
            Faults::All => (0..self.schedule().len()).collect(),
            Faults::Given(_) => bail!("only the faults of a seed can be left out by their numbers"),
        };
        let mut best = self.run()?;
        let mut trial = self.clone();
        let mut at = 0;
        while at < kept.len() {
            let mut fewer = kept.clone();
            fewer.remove(at);
            trial.options.faults = Faults::Only(fewer.clone());
            let outcome = trial.run()?;
            if outcome.findings.iter().any(|finding| finding.property == property) {
                kept = fewer;
                best = outcome;
            } else {
                at += 1;
            }
        }
        Ok((kept, best))
    }
}
