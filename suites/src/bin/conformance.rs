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
    /// Run only the specs whose name matches, such as 'sig-(cli|auth)'
    #[arg(long, value_name = "REGEX")]
    focus: Option<String>,
    /// Ginkgo label filter, such as 'Feature:NetworkPolicy' or 'NodeConformance && !Slow'
    #[arg(long, value_name = "FILTER", default_value = LABEL)]
    labels: String,
    /// Run only the specs that did not pass when they last ran
    #[arg(long)]
    open: bool,
    /// Instead of the suite, run workloads on clusters that mix upstream's components with Balsa's; without a value, on every mix
    #[arg(long, value_name = "MIX", num_args = 0.., value_delimiter = ',', value_parser = mixes::names(), conflicts_with_all = ["focus", "open", "labels"])]
    mixes: Option<Vec<String>>,
    /// Directory for the suite's binaries, images, logs and results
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
