//! Reports the traffic that the host's firewall drops: before the start, and to `balsa status` while the machine runs.

use anyhow::Result;
use balsa_network::firewall::{Changes, Traffic, obstacles};

use super::{Findings, Part, Settings, ports};
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::State;

/// A firewall that cannot be listed is not judged.
pub fn check(settings: &Settings, findings: &mut Findings) {
    let traffic = traffic(settings);
    // The checks are synchronous, and their caller may be on a runtime's thread.
    let survey = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        runtime.block_on(obstacles(&traffic)).ok()
    });
    survey.join().ok().flatten().into_iter().flatten().for_each(|sentence| findings.warning(sentence));
}

pub async fn duty(mut context: DutyContext) -> Result<()> {
    let changes = Changes::watch();
    loop {
        let mut traffic =
            Traffic { is_started: *context.is_up.borrow_and_update(), ..traffic(&context.settings) };
        let view = context.view.borrow_and_update().clone();
        // A single machine works with closed ports.
        if (State { view, ..context.settings.state.clone() }).is_sole() {
            traffic.ports.clear();
        }
        if let Ok(sentences) = obstacles(&traffic).await {
            context.change_report(|report| {
                report.problems.retain(|duty, _| !duty.starts_with("firewall"));
                report.problems.extend(
                    sentences.into_iter().enumerate().map(|(index, it)| (format!("firewall-{index}"), it)),
                );
            });
        }
        tokio::select! {
            () = changes.next() => {}
            Ok(()) = context.is_up.changed() => {}
            Ok(()) = context.view.changed() => {}
        }
    }
}

fn traffic(settings: &Settings) -> Traffic {
    let (State { cluster, place, .. }, has_node) = (&settings.state, settings.has(Part::NodeAgent));
    Traffic {
        pod_ranges: cluster.pod_range.iter().filter(|_| has_node).collect(),
        has_own_network: cluster.pod_network.is_own(),
        is_started: false,
        address: place.address.into(),
        ports: ports::between_machines(settings),
        tunnel_port: balsa_network::pod_network::tunnel_port(cluster.pod_network).filter(|_| has_node),
    }
}
