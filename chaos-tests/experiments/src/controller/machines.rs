//! The part of a step that only a ClusterExperiment has.

use anyhow::{Context, Result};
use balsa_base::client_faults::{ClientEffect, ClientFault};
use balsa_faults::Evidence;
use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;

use super::plan::Run;
use super::step::Step;
use super::{orders, site};
use crate::api::Strike;
use crate::api::machine_fault::Harm;
use crate::api::strike::{Entry, Task};
use crate::fleet::{Blow, Fleet};
use crate::limits::REMARK_CHARS;

impl Step<'_> {
    /// Returns `None` while the store may still be recovering from an earlier fault.
    pub(super) async fn fleet(&self, run: &Run<'_>, waits_until: Timestamp) -> Result<Option<Fleet>> {
        let fleet = site::survey(self.site, self.client).await?;
        let is_struck =
            run.status.faults.iter().any(|fault| !fault.cuts.is_empty() && fault.end_time.is_none());
        Ok((fleet.is_healthy() || (is_struck && fleet.leader().is_some()) || run.now > waits_until)
            .then_some(fleet))
    }

    pub(super) fn store_check(&self, fleet: &Fleet, run: &Run, index: usize) -> Result<Vec<Strike>> {
        let fits = fleet.machines.iter().filter(|machine| machine.has_api_server);
        let machine = fits
            .min_by_key(|machine| fleet.voter(machine).is_none_or(|voter| !voter.is_up))
            .context("no control plane is known")?;
        let members = fleet
            .voters
            .iter()
            .filter(|voter| voter.is_up)
            .filter_map(|voter| Some((voter.name.clone(), voter.url.clone()?)));
        let task = Task::CheckStore { members: members.collect(), seed: run.status.seed };
        Ok(orders::for_machines(
            &self.experiment,
            Entry::Expect(index),
            run.spec.longest(),
            &[(machine, task)],
        ))
    }

    /// Notes a fault that is due in the status, and adds its Strikes to `strikes`.
    pub(super) fn aim_at_machines<'a>(
        &self,
        fleet: &'a Fleet,
        run: &mut Run,
        index: usize,
        strikes: &mut Vec<Strike>,
    ) -> Result<Blow<'a>> {
        let in_force = run
            .status
            .faults
            .iter()
            .filter(|other| other.end_time.is_none())
            .flat_map(|other| other.cuts.clone());
        let fault = &run.spec.faults[index];
        let blow = fleet.aim(fault, run.status.seed, &Vec::from_iter(in_force))?;
        let own = if matches!(fault.harm(), Some(Harm::Silence)) {
            let clients = Vec::from_iter(blow.victims.iter().map(|node| silence(&node.name)));
            orders::for_servers(&self.experiment, index, fault.length, &clients, &fleet.machines)
        } else {
            orders::for_machines(&self.experiment, Entry::Faults(index), fault.length, &blow.tasks)
        };
        let status = &mut run.status.faults[index];
        (status.what, status.cuts, status.strikes) = (blow.what.clone(), blow.cuts.clone(), own.len());
        strikes.extend(own);
        Ok(blow)
    }

    /// Does what the fault's Strikes do not.
    pub(super) async fn complete(&self, fleet: &Fleet, run: &mut Run<'_>, index: usize, blow: &Blow<'_>) {
        let (fault, status) = (&run.spec.faults[index], &mut run.status.faults[index]);
        if !matches!(fault.harm(), Some(Harm::MoveLeader)) {
            let nodes = blow.victims.iter().filter(|machine| machine.has_node);
            join_all(Vec::from_iter(nodes.map(|node| self.mark::<Node>("", &node.name, None, &fault.verb))))
                .await;
            return;
        }
        let moved = async {
            let (leader, heir) = fleet
                .leader()
                .and_then(|leader| leader.url.clone())
                .zip(fleet.voter(blow.victims[0]))
                .context("the store has no leader")?;
            self.site.move_leader(leader, heir.id).await
        };
        status
            .problems
            .extend(moved.await.err().map(|error| format!("{:.REMARK_CHARS$}", error.to_string())));
        (status.evidence, status.end_time) =
            (Evidence::new(status.problems.is_empty().into(), "leaders changed"), Some(run.now));
    }
}

/// Aims all faults of machines as if each were due now, so that a run which would be refused halfway does not start.
pub fn rehearse(fleet: &Fleet, run: &mut Run) -> Result<()> {
    let mut faults =
        Vec::from_iter(run.spec.faults.iter().enumerate().filter(|(_, fault)| fault.machines.is_some()));
    faults.sort_by_key(|(_, fault)| fault.at);
    let mut cuts = Vec::new();
    for (index, fault) in faults {
        cuts.retain(|(earlier, _): &(usize, _)| !run.spec.faults[*earlier].ends_before(fault.at));
        let aimed =
            fleet.aim(fault, run.status.seed, &Vec::from_iter(cuts.iter().map(|(_, cut)| cut).cloned()));
        // Its heir may lead now, but no longer then.
        if aimed.is_err() && !fault.at.is_zero() && matches!(fault.harm(), Some(Harm::MoveLeader)) {
            continue;
        }
        let blow = aimed.with_context(|| format!("faults[{index}]"))?;
        run.status.faults[index].what = blow.what;
        cuts.extend(blow.cuts.into_iter().map(|cut| (index, cut)));
    }
    Ok(())
}

fn silence(node: &str) -> ClientFault {
    ClientFault {
        user: format!("system:node:{node}"),
        effect: ClientEffect::Unreachable,
        resources: Vec::new(),
        namespace: None,
        after: 0,
        times: None,
        latency: Default::default(),
    }
}
