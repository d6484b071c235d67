//! Decides whether the store can do without one of its voters.

use anyhow::{Result, ensure};

use super::facts::{Facts, Health, Kind};

pub fn check_remaining_voters(facts: &Facts, name: &str) -> Result<()> {
    let remaining = facts.own_members().iter().filter(|member| member.votes() && member.name != name);
    let (up, down): (Vec<_>, Vec<_>) = remaining.partition(|member| member.health == Health::Up);
    let down: Vec<_> = down.iter().map(|member| member.name.as_str()).collect();
    ensure!(
        down.is_empty() || up.len() > down.len(),
        "without {name} the store would lose its majority: first start or remove {}",
        down.join(", ")
    );
    ensure!(
        up.iter().any(|member| member.kind != Kind::Witness),
        "{name} is the last member that serves the store: first add one with balsa token create --store-only"
    );
    Ok(())
}
