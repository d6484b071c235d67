//! A join that must be refused gets one sentence with a remedy, and changes neither the machine nor the cluster.

use anyhow::{Context, Result, ensure};

use crate::harness::{Machine, Site, until};

/// `used` is the line with which `m2` has joined.
pub fn check_refusals(site: &Site, m1: &Machine, used: &str) -> Result<()> {
    let expired = m1.join_line("--ttl 1s")?;
    let foreign = foreign_line(site, m1)?;
    wait_for_expiry(m1, &expired)?;
    let worker = m1.join_line("")?;
    let newcomer = site.machine("newcomer")?;
    let before = traces(&newcomer, m1)?;
    for (line, cause, remedy) in [
        (expired, "the token expired", "balsa token create"),
        (used.to_owned(), "already used, by the machine m2", "balsa token create --control-plane"),
        (foreign, "for another cluster", "balsa token create"),
        (format!("{worker} --control-plane"), "for the role worker", "balsa token create --control-plane"),
        (format!("{worker} --witness"), "for the role worker", "balsa token create --witness"),
        (format!("{worker} --node-name m2"), "m2 is taken", "--node-name"),
        (format!("{worker} --node-name kubernetes"), "a name of the apiserver", "--node-name"),
    ] {
        let said = newcomer.balsa_fails(&line)?;
        ensure!(
            said.lines().count() == 1 && said.contains(cause) && said.contains(remedy),
            "wanted {cause:?}: {said}"
        );
        let after = traces(&newcomer, m1)?;
        ensure!(after == before, "{said}changed\n{before}into\n{after}");
    }
    Ok(())
}

/// A line with the address of `m1` and the token of another cluster.
fn foreign_line(site: &Site, m1: &Machine) -> Result<String> {
    let other = site.up("other", "--only store,apiserver")?;
    let line = other.join_line("")?;
    other.power_off()?;
    Ok(line.replace(&other.address().to_string(), &m1.address().to_string()))
}

fn wait_for_expiry(m1: &Machine, line: &str) -> Result<()> {
    let id =
        line.split_once("--token ").and_then(|(_, token)| token.split('.').next()).context("no token")?;
    until("the token expires", || {
        let tokens = m1.balsa("token list")?;
        ensure!(!tokens.lines().any(|row| row.starts_with(id) && row.ends_with("valid")), "{tokens}");
        Ok(())
    })
}

/// The newcomer's files, and the cluster's nodes and records of machines.
fn traces(newcomer: &Machine, m1: &Machine) -> Result<String> {
    let files = newcomer.sh("find /var/lib/balsa")?;
    let objects =
        until("the objects are listed", || m1.kubectl("get nodes,configmaps -n kube-system -o=name"))?;
    Ok(files + &objects)
}
