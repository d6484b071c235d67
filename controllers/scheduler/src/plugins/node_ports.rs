//! NodePorts: a host port serves one pod.

use crate::facts::PodFacts;
use crate::plugin::{Cause, Event, Plugin, Prepared, conflict, filter};
use crate::snapshot::Snapshot;

#[derive(Default)]
pub struct NodePorts;

impl Plugin for NodePorts {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, _: &'a Snapshot) -> Prepared<'a> {
        if pod.host_ports.is_empty() {
            return Ok(None);
        }
        filter(|node| {
            let is_taken =
                node.host_ports.iter().any(|taken| pod.host_ports.iter().any(|port| port.collides(taken)));
            conflict(is_taken, "node(s) didn't have free ports for the requested pod ports")
        })
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodLeft]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        let Event::PodLeft(other, _) = event else { return true };
        other.host_ports.iter().any(|freed| pod.host_ports.iter().any(|port| port.collides(freed)))
    }
}
