//! Measures scheduling decisions per second on one thread, without a server.

use anyhow::{Context, Result};
use balsa_lab::usage;
use balsa_scheduler::bench::{Load, decisions_per_second};

use crate::spread::Spread;

const ROUNDS: usize = 3;

pub fn run() -> Result<()> {
    println!("Machine: {}.\n\n{}", usage::describe(), table()?);
    Ok(())
}

pub fn table() -> Result<String> {
    let mut table = "| decisions per second without a server, 5,000 nodes, 50,000 pods | median (min to max) | aim |\n|---|---|---|\n".to_owned();
    for (name, with_spread_and_affinity, aim) in
        [("plain pods", false, "5,000"), ("with spread and affinity", true, "1,000")]
    {
        let load = Load { nodes: 5_000, placed_pods: 50_000, decisions: 5_000, with_spread_and_affinity };
        let rates: Option<Spread> = (0..ROUNDS).map(|_| decisions_per_second(load)).collect();
        table += &format!("| {name} | {} | ≥ {aim} |\n", rates.context("a pod found no node")?);
    }
    Ok(table)
}
