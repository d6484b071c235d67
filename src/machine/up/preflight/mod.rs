//! Checks the machine for the parts that this process runs, and reports all findings in one list. It changes nothing.
//!
//! An error means that the start cannot work. Anything less certain is a warning, so that a machine comes back by itself.

#![expect(clippy::disallowed_methods, reason = "runs before the components start")]

mod clock;
mod disk;
mod families;
mod findings;
pub(super) mod firewall;
mod kernel;
mod limits;
mod ports;
mod programs;
mod ranges;
mod remains;
mod vip;

use anyhow::{Result, ensure};
use jiff::SignedDuration;

pub use limits::raise_open_files;
pub use ports::own_ports;

use super::flags;
use crate::cluster::settings::{Args, Check, Settings};
use crate::host::part::Part;
use findings::Findings;

pub fn check_root() -> Result<()> {
    ensure!(
        nix::unistd::geteuid().is_root(),
        "balsa up starts containers and networks, which needs root: run it with sudo"
    );
    Ok(())
}

/// Fails with the whole list if there is an error, and otherwise prints the warnings.
pub fn check(settings: &Settings) -> Result<()> {
    let mut findings = Findings::ignoring(&settings.args.ignore_preflight_errors);
    examine(settings, &mut findings);
    findings.verdict()?;
    findings.print_warnings();
    Ok(())
}

/// For a machine that is about to enrol, and whose clock is `ahead` of the cluster's.
pub fn check_joining(settings: &Settings, ahead: SignedDuration) -> Result<()> {
    let of_clock = of_clock(&settings.args, ahead);
    let mut all = of_clock.clone();
    examine(settings, &mut all);
    all.verdict()?;
    // The start that follows prints the other warnings.
    of_clock.print_warnings();
    Ok(())
}

/// For a machine that could not learn its role.
pub fn check_clock(args: &Args, ahead: SignedDuration) -> Result<()> {
    of_clock(args, ahead).verdict()
}

fn of_clock(args: &Args, ahead: SignedDuration) -> Findings {
    let mut findings = Findings::ignoring(&args.ignore_preflight_errors);
    clock::against_cluster(ahead, &mut findings);
    findings
}

fn examine(settings: &Settings, findings: &mut Findings) {
    if let Err(error) = flags::check(settings) {
        findings.fatal(format!("{error:#}"));
    }
    ports::check(settings, findings);
    vip::check(settings, findings);
    if settings.runs(Part::NodeAgent) {
        programs::check(settings, findings);
        kernel::check(findings);
        families::check(settings, findings);
        remains::check(settings, findings);
        ranges::check(settings, findings);
    }
    firewall::check(settings, findings);
    limits::check(settings, findings);
    clock::against_files(settings, findings);
    disk::check(settings, findings);
}
