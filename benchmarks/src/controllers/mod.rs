//! Measures the scheduler and the controllers on thousands of hollow nodes.

mod binding;
mod hollow;
mod rest;

use anyhow::{Context, Result};
use balsa_lab::usage;
use clap::{Parser, ValueEnum};
use tokio::runtime::Runtime;

use super::scheduler;

const PAGE: &str = "docs/reference/benchmarks-controllers.md";

#[derive(Debug, Parser)]
#[command(bin_name = "bench controllers")]
pub struct Options {
    /// Use a tenth of the simulated nodes and their pods
    #[arg(long)]
    quick: bool,
    /// Measure only this table
    #[arg(long)]
    only: Option<Table>,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Table {
    Decisions,
    Binding,
    Rest,
}

pub fn run(options: &Options) -> Result<()> {
    let runtime = Runtime::new().context("start a runtime")?;
    let divisor = if options.quick { 10 } else { 1 };
    let mut page = format!(
        "# Benchmarks of the controllers and the scheduler\n\n`./dev bench controllers` rewrites this page. Machine: {}.\n\
         All programs and the load share it. The store has one member, with fsync on.\n",
        usage::describe()
    );
    println!("{page}");
    for table in
        Table::value_variants().iter().filter(|table| options.only.is_none_or(|only| only == **table))
    {
        let text = match table {
            Table::Decisions => scheduler::table(),
            Table::Binding => binding::table(divisor, &runtime),
            Table::Rest => rest::table(divisor, &runtime),
        }?;
        println!("{text}");
        page = format!("{page}\n{text}");
    }
    if !options.quick && options.only.is_none() {
        std::fs::write(PAGE, crate::report::without_aims(&page)).with_context(|| format!("write {PAGE}"))?;
    }
    Ok(())
}
