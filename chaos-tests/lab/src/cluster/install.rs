//! Makes a cluster of booted machines with an operator's verbs.
//!
//! 1. The founder runs `balsa up` with a store and an apiserver.
//! 2. Each other member of the store joins, and runs until it votes.
//! 3. In the external topology the founder gives up its member.
//! 4. The remaining machines join, and start nothing yet.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::flags::{self, words};
use super::kube_cluster::{Setup, program};
use super::life::Life;
use super::machine::Machine;
use crate::eventually;
use crate::process::expect_success;
use crate::topology::{MachinePlan, Role};

/// Only an overloaded machine needs this long for one step.
const STEP_MAX: Duration = Duration::from_secs(120);
/// `balsa up` prints this when its parts are ready.
const READY: &str = " is up after ";

/// Processes by the index of their machine and their part.
pub(super) type Started = BTreeMap<(usize, Role), Life>;

struct Installer<'a> {
    setup: &'a Setup,
    machines: &'a mut [Machine],
    plans: Vec<MachinePlan>,
    founder: usize,
    started: Started,
}

/// Returns the processes that still run.
pub(super) fn install(setup: &Setup, machines: &mut [Machine]) -> Result<Started> {
    let (plans, founder) = (setup.topology.machines(), setup.topology.founder());
    let mut installer = Installer { setup, machines, plans, founder, started: Started::new() };
    installer.found()?;
    let others = (0..installer.plans.len()).filter(|machine| *machine != founder);
    let (members, rest): (Vec<_>, Vec<_>) = others.partition(|machine| installer.has(*machine, Role::Store));
    for member in members {
        installer.join(member)?;
        installer.start(member, Role::Store)?;
    }
    if !installer.has(founder, Role::Store) {
        installer.leave_the_store()?;
    }
    for machine in rest {
        if installer.has(machine, Role::Balancer) {
            let copy = setup.data.join(&installer.plans[machine].name).join("ca.crt");
            std::fs::copy(setup.founders_pki().join("ca.crt"), copy).context("give the balancer the CA")?;
        } else {
            installer.join(machine)?;
        }
    }
    Ok(installer.started)
}

/// Runs a verb of `balsa` to its end, and returns its standard output.
pub(super) fn balsa(machine: &Machine, arguments: &[String]) -> Result<String> {
    let mut command = machine.command("timeout")?;
    command.args(["--verbose", &STEP_MAX.as_secs().to_string()]).arg(program("balsa")?);
    let output = command.args(arguments).output().context("run nsenter (package util-linux)")?;
    expect_success(&format!("balsa {} on {}", arguments.join(" "), machine.name()), &output)
}

impl Installer<'_> {
    fn found(&mut self) -> Result<()> {
        balsa(&self.machines[self.founder], &flags::founding(&self.setup.topology))?;
        self.start(self.founder, Role::Store)?;
        self.start(self.founder, Role::Apiserver)?;
        // This moves the member from loopback to its address, where the lab needs it even if it stays alone.
        self.on_founder("token create --store-only").map(drop)
    }

    fn join(&self, machine: usize) -> Result<()> {
        let role = match (self.has(machine, Role::Apiserver), self.has(machine, Role::Store)) {
            (true, true) => "--control-plane",
            (true, false) => "--control-plane --external-store",
            (false, true) => "--store-only",
            (false, false) => "",
        };
        let printed = self.on_founder(&format!("token create {role}"))?;
        let line = printed.strip_prefix("balsa ").with_context(|| format!("{printed:?} is no join line"))?;
        balsa(&self.machines[machine], &words(&format!("{line} --no-start"))).map(drop)
    }

    fn leave_the_store(&mut self) -> Result<()> {
        for role in [Role::Apiserver, Role::Store] {
            self.started.remove(&(self.founder, role)).expect("the founder runs both").kill()?;
        }
        self.on_founder("up --only=store --external-store")?;
        self.start(self.founder, Role::Apiserver)
    }

    /// Starts a part and waits until it is ready.
    fn start(&mut self, machine: usize, role: Role) -> Result<()> {
        let name = format!("{}/{}", self.plans[machine].name, role.name());
        let log = self.setup.log_of(&name);
        let earlier_bytes = std::fs::read(&log).map_or(0, |text| text.len());
        let life = self.machines[machine].start(&program("balsa")?, &flags::only(role), &log)?;
        self.started.insert((machine, role), life);
        let said = eventually(&format!("{name} is ready"), STEP_MAX, || {
            let has_ended = !life.is_alive();
            let said = String::from_utf8_lossy(&std::fs::read(&log)?[earlier_bytes..]).into_owned();
            ensure!(has_ended || said.contains(READY), "its log:\n{said}");
            Ok(said)
        })?;
        ensure!(life.is_alive(), "{name} ended by itself; its log:\n{said}");
        Ok(())
    }

    fn on_founder(&self, line: &str) -> Result<String> {
        balsa(&self.machines[self.founder], &words(line))
    }

    fn has(&self, machine: usize, role: Role) -> bool {
        self.plans[machine].roles.contains(&role)
    }
}
