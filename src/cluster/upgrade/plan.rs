//! The decisions of an upgrade, free of I/O: which versions fit, which machine is next, and whether it may restart now.

use anyhow::{Context, Result, bail, ensure};
use semver::Version;

use crate::cluster::machines::Role;
use crate::cluster::machines::digest::Digest;
use crate::cluster::machines::upgrade_order::{Order, Progress, Terms};
use crate::cluster::status::facts::{Facts, Kind, Machine};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Goal {
    Forward,
    Back,
    Finish,
}

/// The program that runs the command.
pub struct Release<'a> {
    pub version: &'a str,
    pub level: u32,
}

pub const THIS: Release = Release { version: super::VERSION, level: balsa_store::cluster::level::LEVEL };

impl Release<'_> {
    pub fn check_fits(&self, facts: &Facts) -> Result<()> {
        let level =
            facts.store.as_ref().filter(|store| !store.is_foreign).and_then(|store| store.level).unwrap_or(0);
        ensure!(
            level <= self.level,
            "the store is at level {level}, which this program cannot read: use a newer one"
        );
        started(facts).try_for_each(|machine| {
            self.check_follows(&machine.version).with_context(|| machine.name.clone())
        })
    }

    /// Only neighbouring minor versions are made to work together.
    pub fn check_follows(&self, running: &str) -> Result<()> {
        let (old, new) = (Version::parse(running)?, Version::parse(self.version)?);
        ensure!(old <= new, "{old} runs, and this program is {new}: use the newer program, or --back");
        let is_next = if new.major == old.major {
            new.minor - old.minor <= 1
        } else {
            (new.major - old.major, new.minor) == (1, 0)
        };
        ensure!(is_next, "{old} runs, and this program is {new}: upgrade one minor version at a time");
        Ok(())
    }
}

/// The machines that have run Balsa. A stock kubelet has not.
pub fn started(facts: &Facts) -> impl Iterator<Item = &Machine> {
    facts.machines.iter().filter(|machine| !machine.version.is_empty())
}

/// The leader is the last member, so leadership moves once. A worker never runs a newer program than an apiserver.
pub fn next<'a>(facts: &Facts, goal: Goal, pending: &'a [String]) -> Option<&'a String> {
    pending.iter().min_by_key(|name| {
        let is_worker = facts.machine(name).is_some_and(|machine| machine.role == Some(Role::Worker));
        let is_well = check_machine(facts, name).is_ok();
        match facts.member(name) {
            _ if is_worker && goal == Goal::Back && is_well => 0,
            _ if is_worker => 5,
            _ if !is_well => 1,
            Some(member) if member.kind != Kind::Leader => 2,
            Some(_) => 3,
            None => 4,
        }
    })
}

/// Going back may be the cure, so it asks only that the restart does no further harm.
pub fn check_turn(facts: &Facts, goal: Goal, name: &str) -> Result<()> {
    match goal {
        Goal::Forward => check_control_plane(facts).and_then(|()| check_machine(facts, name)),
        Goal::Back if facts.member(name).is_some_and(|member| member.is_caught_up()) => check_members(facts),
        Goal::Back => Ok(()),
        Goal::Finish => {
            check_turn(facts, Goal::Forward, name)?;
            let mut pairs = started(facts).zip(started(facts).skip(1));
            ensure!(
                pairs.all(|(a, b)| a.version == b.version),
                "the machines run different versions: upgrade the rest, or go back"
            );
            Ok(())
        }
    }
}

/// With `--all`, a fault of any machine stops the upgrade: the new program may be its cause.
pub fn check_all(facts: &Facts, goal: Goal) -> Result<()> {
    ensure!(facts.is_complete, "the API does not list the machines");
    if goal == Goal::Back {
        return Ok(());
    }
    check_turn(facts, goal, &facts.seen_from)?;
    started(facts).try_for_each(|machine| check_machine(facts, &machine.name))
}

pub fn check_restarted(facts: &Facts, name: &str, before: &Progress, program: &Digest) -> Result<()> {
    ensure!(machine(facts, name)?.upgrade.run != before.run, "{name} has not started {program:.8}");
    check_runs(facts, name, program)
}

pub fn check_runs(facts: &Facts, name: &str, program: &Digest) -> Result<()> {
    ensure!(
        machine(facts, name)?.upgrade.program.as_ref() == Some(program),
        "{name} has not started {program:.8}"
    );
    check_machine(facts, name)
}

/// A machine answers an order to restart only to refuse it.
pub fn check_reacted(facts: &Facts, terms: &Terms, order: &Order) -> Result<()> {
    let now = &machine(facts, &terms.machine)?.upgrade;
    if now.answer.as_ref().is_some_and(|answer| answer.order == order.signature) {
        return Ok(());
    }
    ensure!(now.run.as_ref() != Some(&terms.run), "{} has not restarted", terms.machine);
    check_machine(facts, &terms.machine)
}

pub fn announcement(facts: &Facts, name: &str) -> String {
    let voters = facts.own_members().iter().filter(|member| member.votes()).count();
    let pauses = voters < 3 && facts.member(name).is_some();
    format!(
        "{name} restarts{}",
        if pauses { "; with fewer than three members, the API pauses meanwhile" } else { "" }
    )
}

pub fn machine<'a>(facts: &'a Facts, name: &str) -> Result<&'a Machine> {
    facts.machine(name).with_context(|| format!("the API does not list {name}"))
}

fn check_control_plane(facts: &Facts) -> Result<()> {
    ensure!(!facts.lacks_majority(), "the store has no majority");
    if let Some(alarm) = facts.store.as_ref().and_then(|store| store.alarms.first()) {
        bail!("the store has the alarm {alarm}");
    }
    check_members(facts)?;
    for server in &facts.apiservers {
        ensure!(server.error.is_none(), "the apiserver {} does not serve", server.url);
    }
    ensure!(facts.api_error.is_none(), "the API does not return the nodes");
    Ok(())
}

fn check_members(facts: &Facts) -> Result<()> {
    for member in facts.own_members() {
        ensure!(member.is_caught_up(), "the member {} is down or behind", member.name);
        ensure!(member.votes(), "the member {} is still joining", member.name);
    }
    Ok(())
}

fn check_machine(facts: &Facts, name: &str) -> Result<()> {
    let machine = machine(facts, name)?;
    ensure!(machine.upgrade.is_up, "{name} is still starting, or runs with --only");
    if machine.role.is_some_and(Role::has_member) {
        ensure!(
            facts.member(name).is_some_and(|member| member.is_caught_up()),
            "the member {name} is down or behind"
        );
    }
    ensure!(machine.serves_api || !machine.is_control_plane(), "the apiserver of {name} does not serve");
    ensure!(machine.node.as_ref().is_none_or(|node| node.is_ready), "the node {name} is not ready");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(facts: &Facts, verb: &str) -> Result<String> {
        let goal = match verb.split(' ').collect::<Vec<_>>()[..] {
            ["forward"] => Goal::Forward,
            ["back"] => Goal::Back,
            ["finish"] => Goal::Finish,
            [version, "level", level] => {
                return Release { version, level: level.parse()? }.check_fits(facts).map(|()| "fits".into());
            }
            _ => panic!("{verb} is not a verb"),
        };
        check_all(facts, goal)?;
        let mut pending: Vec<_> = started(facts).map(|machine| machine.name.clone()).collect();
        let mut turns = String::new();
        while let Some(name) = next(facts, goal, &pending).cloned() {
            check_turn(facts, goal, &name).with_context(|| format!("{turns}but not {name}"))?;
            pending.retain(|other| *other != name);
            turns += &format!("{name} ");
        }
        Ok(turns)
    }

    #[test]
    fn plans() {
        crate::cluster::status::fixture::check("src/cluster/upgrade/plan.txt", |facts, verb| {
            decide(facts, verb).unwrap_or_else(|error| format!("{error:#}"))
        });
    }
}
