//! The pods and containers that a fault selects.

use anyhow::{Result, ensure};
use balsa_machinery::selector::Selector;

use super::spec::faults::{Labels, Peers, Pods, Verb};

#[derive(Default)]
pub struct Targets {
    pub victims: Pods,
    pub containers: Option<Vec<String>>,
    /// The other end of a network fault.
    pub peers: Peers,
}

impl Targets {
    pub fn of(verb: &Verb) -> Self {
        let of_pods = |pods: &Pods| Self { victims: pods.clone(), ..Self::default() };
        match verb {
            Verb::Kill { pods, containers, .. }
            | Verb::Pause { pods, containers, .. }
            | Verb::Cpu { pods, containers, .. }
            | Verb::Memory { pods, containers, .. }
            | Verb::FullVolume { pods, containers, .. } => {
                Self { containers: containers.containers.clone(), ..of_pods(pods) }
            }
            Verb::Partition { pods, peers, .. }
            | Verb::Loss { pods, peers, .. }
            | Verb::Delay { pods, peers, .. }
            | Verb::Bandwidth { pods, peers, .. } => Self { peers: peers.clone(), ..of_pods(pods) },
            Verb::Delete { pods, .. } | Verb::DnsFailure { pods, .. } => of_pods(pods),
            Verb::Api(api) => {
                of_pods(&Pods { pods: api.pods.clone(), names: api.names.clone(), ..Pods::default() })
            }
            Verb::MoveLeader(_) | Verb::Silence(_) => Self::default(),
        }
    }

    pub fn peer_labels(&self) -> Option<&Labels> {
        self.peers.from.as_ref().or(self.peers.to.as_ref())
    }

    pub fn check(&self) -> Result<()> {
        let Pods { pods, selector, names, count, share } = &self.victims;
        ensure!(
            pods.is_some() || selector.is_some() || names.is_some(),
            "give `pods`, `selector` or `names`; `pods: {{}}` means all"
        );
        ensure!(count.is_none() || share.is_none(), "give either `count` or `share`");
        ensure!(self.peers.from.is_none() || self.peers.to.is_none(), "give either `from` or `to`");
        ensure!(
            self.peers.peer_count.is_none() || self.peer_labels().is_some(),
            "`peerCount` needs `from` or `to`"
        );
        Selector::parse(selector.as_deref().unwrap_or_default())?;
        Ok(())
    }

    /// A fault of machines must have none of these fields.
    pub fn check_empty(&self) -> Result<()> {
        let Pods { pods, selector, names, count, share } = &self.victims;
        let Peers { from, to, peer_count, addresses } = &self.peers;
        for (field, is_given) in [
            ("pods", pods.is_some()),
            ("selector", selector.is_some()),
            ("names", names.is_some()),
            ("count", count.is_some()),
            ("share", share.is_some()),
            ("containers", self.containers.is_some()),
            ("from", from.is_some()),
            ("to", to.is_some()),
            ("peerCount", peer_count.is_some()),
            ("addresses", addresses.is_some()),
        ] {
            ensure!(!is_given, "`{field}` is for pods: machines take `target` and `peers`");
        }
        Ok(())
    }
}
