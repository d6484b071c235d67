//! Decides whether the cluster can do without a machine.

use anyhow::{Result, bail, ensure};

use crate::cluster::status::facts::{Facts, Machine};
use crate::cluster::status::voters::check_remaining_voters;

pub fn check(facts: &Facts, name: &str) -> Result<()> {
    ensure!(
        !facts.lacks_majority(),
        "the store has no majority, so it cannot remove anything: start the members that balsa status shows as down, or use balsa recover"
    );
    if let Some(error) = &facts.api_error {
        bail!("the API does not list the machines ({error}): see balsa status");
    }
    let (machine, member) = (facts.machine(name), facts.member(name));
    ensure!(machine.is_some() || member.is_some(), "the cluster has no machine {name}: see balsa node list");
    ensure!(
        !machine.is_some_and(Machine::is_control_plane)
            || facts.machines.iter().any(|other| other.name != name && other.serves_api),
        "{name} is the last control plane that serves: start another, or add one with balsa token create --control-plane"
    );
    if member.is_some_and(|member| member.votes()) {
        check_remaining_voters(facts, name)?;
    }
    ensure!(
        name != facts.seen_from,
        "{name} is this machine, which would stop halfway: run the command on another control plane"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn removals() {
        crate::cluster::status::fixture::check("src/cluster/node/removable.txt", |facts, name| {
            super::check(facts, name).map_or_else(|error| error.to_string(), |()| "allowed".to_owned())
        });
    }
}
