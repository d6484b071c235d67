//! Chooses the machines of a fault, and says what each must do. The same machines, leader and seed give the same choice.

mod choose;
#[cfg(test)]
mod fleet_test;
mod links;
mod quorum;

use anyhow::{Context, Result, ensure};
use ipnet::IpNet;

use crate::aim::listing;
use crate::api::experiment::Cut;
use crate::api::fault::Fault;
use crate::api::machine_fault::{Harm, MachineFault};
use crate::api::spec::faults::Labels;
use crate::api::strike::Task;
use crate::limits::MACHINES_PER_FAULT;

pub struct Fleet {
    /// Sorted by name.
    pub machines: Vec<Machine>,
    pub voters: Vec<Voter>,
}

#[derive(Default)]
pub struct Machine {
    pub name: String,
    pub uid: String,
    /// The controller adds the ranges of its pods, and the labels of its Node.
    pub addresses: Vec<IpNet>,
    pub labels: Labels,
    pub has_node: bool,
    pub has_api_server: bool,
    pub store_client_port: u16,
    pub store_peer_port: u16,
}

/// A voting member of the store.
#[derive(Clone)]
pub struct Voter {
    /// That of its machine.
    pub name: String,
    pub id: u64,
    /// A witness has none.
    pub url: Option<String>,
    pub is_leader: bool,
    pub is_up: bool,
}

pub struct Blow<'a> {
    pub what: String,
    pub victims: Vec<&'a Machine>,
    pub tasks: Vec<(&'a Machine, Task)>,
    pub cuts: Vec<Cut>,
}

impl Fleet {
    /// `others` are the cuts of the faults that are in force at the same time.
    pub fn aim(&self, fault: &Fault, seed: u32, others: &[Cut]) -> Result<Blow<'_>> {
        let MachineFault { harm, target, peers, allows_quorum_loss } =
            fault.machines.as_ref().expect("the caller has checked it");
        let mut random = fault.random(seed);
        let mut chosen = self.choose(target, &mut random, |machine| match harm {
            Harm::MoveLeader => {
                self.voter(machine).is_some_and(|voter| voter.url.is_some() && !voter.is_leader)
            }
            Harm::Silence => machine.has_node,
            Harm::Network(_) | Harm::Kill { .. } | Harm::Pause => true,
        })?;
        chosen.truncate(if matches!(harm, Harm::MoveLeader) { 1 } else { usize::MAX });
        ensure!(chosen.len() <= MACHINES_PER_FAULT, "it selects more than {MACHINES_PER_FAULT} machines");
        let victims = Vec::from_iter(chosen.iter().map(|(machine, _)| *machine));
        let mut blow = Blow { what: names(&victims), victims, tasks: Vec::new(), cuts: Vec::new() };
        match harm {
            Harm::Network(links) => {
                let peers = peers
                    .as_ref()
                    .map(|terms| self.choose(terms, &mut random, |machine| !blow.has(machine)))
                    .transpose()
                    .context("peers")?;
                self.strike_links(
                    &mut blow,
                    links,
                    peers.map(|peers| peers.into_iter().map(|(machine, _)| machine).collect()),
                )?;
            }
            &Harm::Kill { allows_no_restart } => self.strike_processes(&mut blow, chosen, |components| {
                Task::KillComponents { components, allows_no_restart }
            }),
            Harm::Pause => {
                self.strike_processes(&mut blow, chosen, |components| Task::PauseComponents { components })
            }
            Harm::MoveLeader => blow.what.insert_str(0, "to "),
            Harm::Silence => {}
        }
        blow.what = format!("{} {}", fault.verb, blow.what);
        ensure!(
            *allows_quorum_loss
                || blow.cuts.is_empty()
                || quorum::remains(&self.voters, &[others, &blow.cuts].concat()),
            "{:.200} may cost the store its majority, counting other faults and the members that are down: strike less, or set `allowQuorumLoss: true`",
            blow.what
        );
        Ok(blow)
    }

    pub fn is_healthy(&self) -> bool {
        self.voters.iter().all(|voter| voter.is_up) && self.leader().is_some()
    }

    pub fn leader(&self) -> Option<&Voter> {
        self.voters.iter().find(|voter| voter.is_leader)
    }

    pub fn voter(&self, machine: &Machine) -> Option<&Voter> {
        self.voters.iter().find(|voter| voter.name == machine.name)
    }

    /// Every component but the node agent may share its process with the store's member.
    fn strike_processes<'a>(
        &self,
        blow: &mut Blow<'a>,
        chosen: choose::Chosen<'a>,
        task: impl Fn(Vec<String>) -> Task,
    ) {
        let mut shown = Vec::new();
        for (machine, components) in chosen {
            let name = &machine.name;
            shown.push(if components.is_empty() {
                name.clone()
            } else {
                format!("the process of {name}/{}", components.join("+"))
            });
            blow.cuts.extend(
                (self.voter(machine).is_some() && components != ["nodeagent"])
                    .then(|| (name.clone(), name.clone())),
            );
            blow.tasks.push((machine, task(components)));
        }
        blow.what = listing(shown.iter());
    }
}

impl Blow<'_> {
    fn has(&self, machine: &Machine) -> bool {
        self.victims.iter().any(|victim| victim.name == machine.name)
    }
}

fn names(machines: &[&Machine]) -> String {
    listing(machines.iter().map(|machine| &machine.name))
}
