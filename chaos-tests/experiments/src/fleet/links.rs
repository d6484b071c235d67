//! Turns a network fault into tasks. Only the targets get rules, so a fault costs the same in a cluster of any size.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use balsa_faults::link_shape::{LinkShape, cuts};
use balsa_faults::{Action, Traffic};
use ipnet::IpNet;

use super::{Blow, Fleet, Machine, names, quorum};
use crate::api::machine_fault::Links;
use crate::api::strike::Task;

impl Fleet {
    pub(super) fn strike_links<'a>(
        &'a self,
        blow: &mut Blow<'a>,
        links: &Links,
        peers: Option<Vec<&'a Machine>>,
    ) -> Result<()> {
        let (incoming, outgoing) =
            (links.shape != LinkShape::OneWay, matches!(links.shape, LinkShape::Full | LinkShape::OneWay));
        let spared = Vec::from_iter(BTreeSet::from_iter(
            self.machines.iter().map(|machine| machine.store_client_port),
        ));
        for (machine, others) in
            self.ends(blow, links, peers)?.into_iter().filter(|(_, others)| !others.is_empty())
        {
            let traffic = Traffic {
                incoming,
                outgoing,
                peers: Some(IpNet::aggregate(
                    &others.iter().flat_map(|other| other.addresses.clone()).collect(),
                )),
                port: links.shape.is_peer_port().then_some(machine.store_peer_port),
                spared: spared.clone(),
                senders: Vec::new(),
            };
            blow.tasks.push((machine, Task::Hold(Action::Network { traffic, effect: links.effect.clone() })));
            if self.voter(machine).is_some() && quorum::breaks_link(&links.effect) {
                blow.cuts.extend(
                    others
                        .iter()
                        .filter_map(|other| Some((machine.name.clone(), self.voter(other)?.name.clone()))),
                );
            }
        }
        ensure!(
            !blow.tasks.is_empty(),
            "it cuts no link: other machines must remain, a bridge needs three store members, and a ring four"
        );
        blow.victims = blow.tasks.iter().map(|(machine, _)| *machine).collect();
        Ok(())
    }

    /// Returns each machine that gets rules, with those at the other end, and words the fault.
    fn ends<'a>(
        &'a self,
        blow: &mut Blow<'a>,
        links: &Links,
        peers: Option<Vec<&'a Machine>>,
    ) -> Result<Vec<(&'a Machine, Vec<&'a Machine>)>> {
        if !matches!(links.shape, LinkShape::Ring | LinkShape::Bridge) {
            let peers =
                peers.unwrap_or_else(|| self.machines.iter().filter(|machine| !blow.has(machine)).collect());
            let port = if links.shape.is_peer_port() { "the peer port of " } else { "" };
            blow.what = format!(
                "{port}{} {} {}",
                blow.what,
                if links.shape == LinkShape::OneWay { "to" } else { "from" },
                names(&peers)
            );
            return Ok(blow.victims.iter().map(|victim| (*victim, peers.clone())).collect());
        }
        ensure!(peers.is_none(), "a ring or a bridge is among the store's members: leave out `peers`");
        let members = Vec::from_iter(self.machines.iter().filter(|machine| self.voter(machine).is_some()));
        let aside = members.iter().position(|member| blow.has(member));
        ensure!(aside.is_some(), "the target of a ring or a bridge must have a store member");
        let cuts = cuts(links.shape, &Vec::from_iter(0..members.len()), aside.as_slice());
        blow.what = match aside.filter(|_| links.shape == LinkShape::Bridge) {
            Some(bridge) => format!("{} with the bridge {}", names(&members), members[bridge].name),
            None => format!("{} as a ring", names(&members)),
        };
        let senders = |to| cuts.iter().filter(|cut| cut.1 == to).map(|cut| members[cut.0]).collect();
        Ok(members.iter().enumerate().map(|(to, member)| (*member, senders(to))).collect())
    }
}
