//! The text of a failed run, and the folder that a run leaves behind.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_chaos_engine::report::{Verdict, make_folder};
use serde_json::json;

use super::faults::Schedule;
use super::properties::judge;
use super::run::{Options, Outcome, run};
use crate::sim::folder::Session;

pub const WRITES: &str = "writes.json";

/// Violations name revisions, which the trace has too.
pub fn failure(options: &Options, outcome: &Outcome, commit: &str) -> String {
    let (violated, verdict) = (outcome.violated().join(" "), outcome.verdict.text());
    let (seed, faults, replay) = (options.seed, Schedule::of(options), replay(options));
    format!("FAILED {violated}  seed={seed} commit={commit}\n{verdict}FAULTS\n{faults}REPLAY {replay}")
}

/// Plays the run once more for its trace, and writes its folder below `runs`.
pub fn write(runs: &Path, options: &Options, session: &Session) -> Result<PathBuf> {
    let outcome = run(&Options { keep_trace: true, ..options.clone() })?;
    let folder = make_folder(runs, "sim-controllers", options.seed)?;
    let facts = json!({ "seed": options.seed, "replay": replay(options), "session": session });
    save(&folder, "run.json", &format!("{facts:#}\n"))?;
    save(&folder, "schedule.txt", &Schedule::of(options).to_string())?;
    save(&folder, "trace.txt", &outcome.trace)?;
    save(&folder, WRITES, &serde_json::to_string(&outcome.history)?)?;
    check(&folder)?;
    Ok(folder)
}

/// Judges the writes of a folder, and saves the verdict there.
pub fn check(folder: &Path) -> Result<Verdict> {
    let writes = std::fs::read(folder.join(WRITES)).with_context(|| format!("read {WRITES}"))?;
    let verdict = judge(&serde_json::from_slice(&writes).with_context(|| format!("parse {WRITES}"))?);
    save(folder, "verdict.txt", &verdict.text())?;
    save(folder, "verdict.json", &serde_json::to_string_pretty(&verdict)?)?;
    Ok(verdict)
}

fn replay(options: &Options) -> String {
    let mut command = format!("{} sim controllers --seed {}", balsa_lab::scenario::command(), options.seed);
    if let Some(kept) = &options.faults {
        let kept = Vec::from_iter(kept.iter().map(ToString::to_string)).join(",");
        command += &format!(" --faults {}", if kept.is_empty() { "none" } else { &kept });
    }
    command.extend(options.sabotage.map(|bug| format!(" --sabotage {}", bug.name())));
    command
}

fn save(folder: &Path, name: &str, text: &str) -> Result<()> {
    std::fs::write(folder.join(name), text).with_context(|| format!("write {name}"))
}
