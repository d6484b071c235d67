//! `balsa chaos check`.

use std::path::PathBuf;

use anyhow::Result;
use balsa_chaos_engine::outside;
use balsa_chaos_engine::report::{self, Heading};

use super::files::{self, Reports, say};

#[derive(clap::Args)]
pub struct Args {
    /// The history, - for standard input, or the directory of a lab or simulator run. A line is like {"start":1.5,"end":1.6,"op":"write","key":"a","value":7,"result":"ok"}
    file: PathBuf,
    #[command(flatten)]
    reports: Reports,
}

pub fn run(args: &Args) -> Result<u8> {
    if args.file.is_dir() {
        return super::lab::run("check", &[args.file.clone().into()]);
    }
    let (history, verdict) = outside::judge(&files::read(&args.file)?)?;
    say(&verdict.text());
    let folder = report::make_folder(&args.reports.out, "history", 0)?;
    let heading = Heading {
        scenario: "history",
        about: "Each key must be linearizable.",
        seed: 0,
        target: &args.file.to_string_lossy(),
    };
    report::write_verdict(&folder, &heading, &history, &verdict)?;
    say(&format!("report: {}", folder.join("report.html").display()));
    Ok(verdict.exit_code())
}
