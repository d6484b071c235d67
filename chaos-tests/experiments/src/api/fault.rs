//! One entry of `spec.faults`.

use std::num::NonZeroU32;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_faults::link_shape::LinkShape;
use balsa_faults::{Action, Effect, Traffic};
use rand::SeedableRng;
use rand::rngs::StdRng;

use super::machine_fault::{Harm, MachineFault};
use super::spec::faults::{ApiFault, FaultEntry, Peers, Verb};
use super::spec::one_of::OneOf;
use super::strike::Task;
use super::targets::Targets;
use crate::limits;

pub struct Fault {
    pub verb: String,
    pub at: Duration,
    /// It is zero for `kill` and `delete`.
    pub length: Duration,
    pub targets: Targets,
    /// The controller itself deletes pods, so `delete` has none.
    pub task: Option<Task>,
    pub grace: Duration,
    /// With the effect `kill`, the task follows once this has struck.
    pub api: Option<ApiFault>,
    pub machines: Option<MachineFault>,
}

impl Fault {
    pub fn strikes_pods(&self) -> bool {
        self.machines.is_none() && self.api.as_ref().is_none_or(ApiFault::kills)
    }

    pub fn harm(&self) -> Option<&Harm> {
        self.machines.as_ref().map(|fault| &fault.harm)
    }

    pub fn ends_before(&self, time: Duration) -> bool {
        self.at < time && self.at + self.length <= time
    }

    /// Faults with the same time and selection choose the same victims.
    pub fn random(&self, seed: u32) -> StdRng {
        StdRng::seed_from_u64((self.at.as_millis() as u64) << 32 | u64::from(seed))
    }

    pub fn parse(entry: &FaultEntry) -> Result<Self> {
        let OneOf { name, value: verb } = &entry.verb;
        let length = entry.r#for.unwrap_or_default().0;
        if matches!(verb, Verb::Kill { .. } | Verb::Delete { .. } | Verb::MoveLeader(_)) {
            ensure!(length.is_zero(), "{name} happens once: leave out `for`");
        } else {
            ensure!(!length.is_zero(), "{name} needs a duration, such as `for: 30s`");
        }
        let mut fault = Self {
            verb: name.clone(),
            at: entry.at.unwrap_or_default().0,
            length,
            targets: Targets::of(verb),
            task: task(verb)?,
            grace: Duration::ZERO,
            api: None,
            machines: None,
        };
        if MachineFault::is_meant(verb) {
            ensure!(
                length <= limits::MACHINE_FAULT,
                "a fault of machines lasts {:?} at most",
                limits::MACHINE_FAULT
            );
            fault.targets.check_empty()?;
            fault.machines = Some(MachineFault::parse(&entry.verb, fault.task.take())?);
        } else if let Verb::Api(api) = verb {
            api.check()?;
            if api.kills() {
                fault.verb = "kill".to_owned();
            }
            fault.api = Some(api.clone());
        } else {
            check_pod_shape(verb)?;
            fault.targets.check()?;
        }
        if let Verb::Delete { grace_period: Some(grace), .. } = verb {
            fault.grace = grace.0;
        }
        Ok(fault)
    }
}

fn check_pod_shape(verb: &Verb) -> Result<()> {
    let shape = if let Verb::Bandwidth { shape, .. } = verb {
        *shape
    } else {
        verb.links().and_then(|links| links.shape)
    };
    let fits = |given: LinkShape| matches!(given, LinkShape::Full | LinkShape::OneWay | LinkShape::Deaf);
    ensure!(shape.is_none_or(fits), "that shape is for machines");
    Ok(())
}

/// Returns the work of a node for each selected pod.
fn task(verb: &Verb) -> Result<Option<Task>> {
    let action = match verb {
        Verb::Delete { .. } | Verb::MoveLeader(_) | Verb::Silence(_) => return Ok(None),
        Verb::Api(api) => return Ok(api.kills().then_some(Task::Kill {})),
        Verb::Kill { .. } => return Ok(Some(Task::Kill {})),
        Verb::Pause { .. } => Action::Pause {},
        Verb::Partition { peers, links, .. } => {
            network(links.shape.unwrap_or(LinkShape::Full), peers, Effect::Drop { share: 1.0 })
        }
        Verb::Loss { peers, links, packets, .. } => {
            let share = packets.context("give `packets`, such as 20%")?.0;
            network(links.shape.unwrap_or(LinkShape::OneWay), peers, Effect::Drop { share })
        }
        Verb::Delay { peers, links, latency, jitter, .. } => {
            let latency = latency.context("give `latency`, such as 200ms")?.0;
            let jitter = jitter.unwrap_or_default().0;
            ensure!(
                latency + jitter <= limits::LATENCY,
                "a packet can be delayed by {:?} at most",
                limits::LATENCY
            );
            network(links.shape.unwrap_or(LinkShape::OneWay), peers, Effect::Delay { latency, jitter })
        }
        Verb::Bandwidth { peers, shape, rate, .. } => {
            let bytes_per_second = rate.context("give `rate`, such as 1Mbit/s")?.0;
            network(shape.unwrap_or(LinkShape::OneWay), peers, Effect::Limit { bytes_per_second })
        }
        Verb::DnsFailure { domains, .. } => {
            network(LinkShape::Deaf, &Peers::default(), Effect::FailDns { names: domains.clone() })
        }
        Verb::Cpu { workers, load, .. } => {
            let workers = workers.map_or(1, NonZeroU32::get);
            ensure!(workers <= limits::CPU_WORKERS, "give at most {} workers", limits::CPU_WORKERS);
            Action::Cpu { workers, load: load.map_or(1.0, |load| load.0) }
        }
        Verb::Memory { size, .. } => Action::Memory { bytes: size.context("give `size`, such as 256Mi")?.0 },
        Verb::FullVolume { path, .. } => Action::Fill {
            path: path.as_ref().context("give `path`, at which the volume is mounted")?.into(),
        },
    };
    Ok(Some(Task::Hold(action)))
}

fn network(shape: LinkShape, peers: &Peers, effect: Effect) -> Action {
    let traffic = Traffic {
        incoming: shape != LinkShape::OneWay,
        outgoing: shape != LinkShape::Deaf,
        peers: peers.addresses.as_ref().map(|all| all.iter().map(|range| range.0).collect()),
        ..Traffic::default()
    };
    Action::Network { traffic, effect }
}
