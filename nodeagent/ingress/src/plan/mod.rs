//! Turns the objects into a routing table and the statuses that differ, without I/O.

mod annotations;
mod class;
mod condition;
mod foreign;
mod gateway;
mod ingress;
mod listener;
#[cfg(test)]
mod plan_test;
mod reference;
mod route;
mod rule;
mod service;
#[cfg(test)]
mod service_test;

use jiff::Timestamp;

pub use self::annotations::needs_users;
use crate::report::{Fault, Report};
use crate::roster::Roster;
use crate::table::Table;
use crate::target_port::TargetPorts;
use crate::world::World;

pub struct Input {
    pub world: World,
    pub roster: Roster,
    pub target_ports: TargetPorts,
    pub http_port: u16,
    pub https_port: u16,
    pub now: Timestamp,
}

#[derive(Default)]
pub struct Plan {
    pub table: Table,
    pub report: Report,
}

fn fault(reason: &'static str, message: impl Into<String>) -> Fault {
    Fault { reason, message: message.into() }
}

pub fn plan(input: &Input) -> Plan {
    let mut plan = Plan::default();
    ingress::plan(input, &mut plan);
    gateway::plan(input, &mut plan);
    plan
}
