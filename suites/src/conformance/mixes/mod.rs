//! `./dev conformance --mixes`: stock parts take the place of ours, and the same workloads must work in each mix.
//!
//! The store and the node agents are ours in all of them. On a stock API server our parts speak REST, under stock's roles.

mod workloads;

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use balsa_lab::cluster::kube_cluster::StockParts;
use balsa_lab::scenario::run::INTERRUPTED;
use balsa_lab::topology::Role;

use super::run::{Shape, start_cluster};
use super::suite::Suite;

/// A role, and the stock program that plays it.
type Part = (Role, &'static str);

const APISERVER: Part = (Role::Apiserver, "kube-apiserver");
const CONTROLLERS: Part = (Role::Controllers, "kube-controller-manager");
const SCHEDULER: Part = (Role::Scheduler, "kube-scheduler");

const MIXES: [(&str, &[Part]); 7] = [
    ("all-ours", &[]),
    ("stock-controllers", &[CONTROLLERS]),
    ("stock-scheduler", &[SCHEDULER]),
    ("stock-apiserver", &[APISERVER]),
    ("our-apiserver", &[CONTROLLERS, SCHEDULER]),
    ("our-controllers", &[APISERVER, SCHEDULER]),
    ("our-scheduler", &[APISERVER, CONTROLLERS]),
];

pub fn names() -> [&'static str; MIXES.len()] {
    MIXES.map(|(name, _)| name)
}

/// Runs the chosen mixes, or all if none is chosen. Returns whether each of them passed.
pub fn run(folder: &Path, chosen: &[String]) -> Result<bool> {
    eprintln!("building stock programs (some ten minutes the first time)");
    let mut all_passed = true;
    for (name, parts) in MIXES {
        if !chosen.is_empty() && !chosen.iter().any(|chosen| chosen == name) {
            continue;
        }
        let build = |(role, program): &Part| {
            Ok((*role, Suite::build_one(folder, &format!("k8s.io/kubernetes/cmd/{program}"), program)?))
        };
        let stock = parts.iter().map(build).collect::<Result<_>>()?;
        let (logs, started) = (folder.join("mixes").join(name), Instant::now());
        let outcome = try_mix(&logs, stock);
        ensure!(!INTERRUPTED.load(Ordering::Relaxed), "interrupted");
        all_passed &= outcome.is_ok();
        match outcome {
            Ok(()) => println!("{name}: passed in {} s", started.elapsed().as_secs()),
            Err(error) => println!("{name}: FAILED: {error:#}\nlogs: {}", logs.display()),
        }
    }
    Ok(all_passed)
}

fn try_mix(logs: &Path, stock: StockParts) -> Result<()> {
    let (_data, mut cluster) = start_cluster(logs, Shape::Usual, Vec::new(), stock)?;
    for (name, step) in workloads::STEPS {
        ensure!(!INTERRUPTED.load(Ordering::Relaxed), "interrupted");
        let outcome = step(&cluster);
        if let Some((_, last_words)) = cluster.deaths().pop() {
            bail!("{name}: {last_words}");
        }
        outcome.with_context(|| format!("{}\n{name}", workloads::overview(&cluster)))?;
    }
    Ok(())
}
