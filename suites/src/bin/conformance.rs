//! `./dev conformance`: upstream's conformance suite against a cluster of this machine.
//!
//! 0: every chosen spec passed. 1: some did not. 2: there was no run.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use balsa_lab::scenario::run::watch_for_interruption;
use balsa_suites::conformance::mixes;
use balsa_suites::conformance::run::{Choice, run_labelled};
use balsa_suites::conformance::suite::LABEL;
use balsa_suites::conformance::table::table;
use clap::Parser;

#[derive(Parser)]
#[command(name = "conformance", about = "Runs upstream's conformance suite against a cluster of two workers")]
struct Arguments {
    /// Only specs whose name matches, such as 'sig-(cli|auth)'
    #[arg(long, value_name = "REGEX")]
    focus: Option<String>,
    /// Choose among upstream's specs with these labels, such as 'Feature:NetworkPolicy' or 'NodeConformance && !Slow'
    #[arg(long, value_name = "FILTER", default_value = LABEL)]
    labels: String,
    /// Only specs that did not pass when they last ran
    #[arg(long)]
    open: bool,
    /// In place of the suite, run workloads on each mix of stock parts and ours, or on the named ones
    #[arg(long, value_name = "MIX", num_args = 0.., value_delimiter = ',', value_parser = mixes::names(), conflicts_with_all = ["focus", "open", "labels"])]
    mixes: Option<Vec<String>>,
    /// Folder for the suite, its images, logs and outcomes
    #[arg(long, default_value = "target/conformance")]
    folder: PathBuf,
}

fn main() -> ExitCode {
    match conform(&Arguments::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("conformance: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn conform(arguments: &Arguments) -> Result<bool> {
    watch_for_interruption("ending the specs that run; Ctrl-C again to leave at once")?;
    let folder = &arguments.folder;
    std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
    let folder = folder.canonicalize().with_context(|| format!("find {}", folder.display()))?;
    if let Some(chosen) = &arguments.mixes {
        return mixes::run(&folder, chosen);
    }
    let choice = Choice { focus: arguments.focus.as_deref(), open: arguments.open };
    let specs = run_labelled(&folder, &choice, &arguments.labels)?;
    println!("{}", table(&specs));
    Ok(specs.iter().all(|spec| spec.problem.is_none()))
}
