//! Released functions of the simulator, which the methods of [`Experiment`] succeed.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::sim::folder::Session;
use crate::sim::run::{Experiment, Options, Outcome};
use crate::sim::schedule::{Timed, entries, only_timed};

/// See [`Experiment::run`].
pub fn run(options: &Options) -> Result<Outcome> {
    Experiment::new(options).run()
}

/// The part of [`Experiment::schedule`] that [`Timed`] can express.
pub fn schedule_of(options: &Options) -> Vec<Timed> {
    only_timed(Experiment::new(options).schedule())
}

/// See [`Experiment::failure`].
pub fn failure(options: &Options, outcome: &Outcome, commit: &str) -> String {
    Experiment::new(options).failure(outcome, commit)
}

/// One command that plays the same run.
pub fn replay(options: &Options) -> String {
    Experiment::new(options).replay()
}

/// See [`Experiment::shrink`].
pub fn shrink(options: &Options, property: &str) -> Result<(Vec<usize>, Outcome)> {
    Experiment::new(options).shrink(property)
}

/// See [`Experiment::write`].
pub fn write(runs: &Path, options: &Options, session: &Session) -> Result<PathBuf> {
    Experiment::new(options).write(runs, session)
}

/// The faults of a seed that [`Timed`] can express.
pub fn generate(seed: u64, members: usize) -> Vec<Timed> {
    only_timed(entries(seed, members))
}
