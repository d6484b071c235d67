//! One entry of `spec.faults`.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use balsa_faults::shape::Shape;
use balsa_faults::{Action, Effect, Traffic};
use balsa_machinery::selector::Selector;
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde::Deserialize;
use serde_json::Value;

use super::client_fault::ApiFault;
use super::machine_fault::{Harm, MachineFault};
use super::strike::Task;
use super::units::{Bytes, BytesPerSecond, Range, Share, Span};
use crate::limits;

pub type Labels = BTreeMap<String, String>;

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

#[derive(Deserialize)]
pub struct Targets {
    pub pods: Option<Labels>,
    pub selector: Option<String>,
    pub names: Option<Vec<String>>,
    pub count: Option<NonZeroUsize>,
    pub share: Option<Share>,
    #[serde(default)]
    pub containers: Vec<String>,
    /// The pods at the other end of a network fault.
    #[serde(alias = "to")]
    pub from: Option<Labels>,
    #[serde(rename = "peerCount")]
    pub peer_count: Option<NonZeroUsize>,
}

/// The fields of all verbs. The schema says which verb has which.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Fields {
    addresses: Option<Vec<Range>>,
    shape: Option<Shape>,
    packets: Option<Share>,
    latency: Option<Span>,
    jitter: Span,
    rate: Option<BytesPerSecond>,
    domains: Vec<String>,
    workers: Option<NonZeroU32>,
    load: Option<Share>,
    size: Option<Bytes>,
    path: Option<PathBuf>,
    grace_period: Span,
}

/// Returns the entry's one field besides `at` and `for`.
pub fn only_field(entry: &Value) -> Result<(&str, &Value)> {
    let fields =
        entry.as_object().into_iter().flatten().filter(|(name, _)| !matches!(name.as_str(), "at" | "for"));
    match Vec::from_iter(fields)[..] {
        [(name, value)] => Ok((name, value)),
        _ => bail!("give exactly one type: see kubectl explain experiment.spec --recursive"),
    }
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

    pub fn parse(entry: &Value) -> Result<Self> {
        let (verb, body) = only_field(entry)?;
        let span = |name| Option::<Span>::deserialize(&entry[name]).map(|span| span.unwrap_or_default().0);
        let (at, length, targets, fields) =
            (span("at")?, span("for")?, Targets::deserialize(body)?, Fields::deserialize(body)?);
        if matches!(verb, "kill" | "delete" | "moveLeader") {
            ensure!(length.is_zero(), "{verb} happens once: leave out `for`");
        } else {
            ensure!(!length.is_zero(), "{verb} needs a duration, such as `for: 30s`");
        }
        if MachineFault::is_meant(verb, body) {
            ensure!(
                length <= limits::MACHINE_FAULT,
                "a fault of machines lasts {:?} at most",
                limits::MACHINE_FAULT
            );
            let machines = Some(MachineFault::parse(verb, body, fields.effect(verb)?)?);
            return Ok(Self {
                verb: verb.to_owned(),
                at,
                length,
                targets,
                task: None,
                grace: Duration::ZERO,
                api: None,
                machines,
            });
        }
        ensure!(
            matches!(body["shape"].as_str(), None | Some("full" | "one_way" | "deaf")),
            "that shape is for machines"
        );
        let api = (verb == "api").then(|| ApiFault::parse(body)).transpose()?;
        ensure!(
            api.is_some() || targets.pods.is_some() || targets.selector.is_some() || targets.names.is_some(),
            "give `pods`, `selector` or `names`; `pods: {{}}` means all"
        );
        ensure!(targets.count.is_none() || targets.share.is_none(), "give either `count` or `share`");
        ensure!(targets.peer_count.is_none() || targets.from.is_some(), "`peerCount` needs `from` or `to`");
        Selector::parse(targets.selector.as_deref().unwrap_or_default())?;
        let task = match verb {
            "delete" => None,
            "api" => api.as_ref().filter(|api| api.kills()).map(|_| Task::Kill {}),
            "kill" => Some(Task::Kill {}),
            _ => Some(Task::Hold(fields.action(verb)?)),
        };

        let verb = if task == Some(Task::Kill {}) { "kill" } else { verb };
        Ok(Self {
            verb: verb.to_owned(),
            at,
            length,
            targets,
            task,
            grace: fields.grace_period.0,
            api,
            machines: None,
        })
    }
}

impl Fields {
    fn effect(&self, verb: &str) -> Result<Option<Effect>> {
        let action = matches!(verb, "partition" | "loss" | "delay").then(|| self.action(verb)).transpose()?;
        Ok(if let Some(Action::Network { effect, .. }) = action { Some(effect) } else { None })
    }

    fn action(&self, verb: &str) -> Result<Action> {
        let network = |usual, effect| {
            let (shape, peers) = (
                self.shape.unwrap_or(usual),
                self.addresses.as_ref().map(|all| all.iter().map(|range| range.0).collect()),
            );
            Action::Network {
                traffic: Traffic {
                    incoming: shape != Shape::OneWay,
                    outgoing: shape != Shape::Deaf,
                    peers,
                    ..Traffic::default()
                },
                effect,
            }
        };
        let workers = self.workers.map_or(1, NonZeroU32::get);
        ensure!(workers <= limits::CPU_WORKERS, "give at most {} workers", limits::CPU_WORKERS);
        ensure!(
            self.latency.unwrap_or_default().0 + self.jitter.0 <= limits::LATENCY,
            "a packet can be delayed by {:?} at most",
            limits::LATENCY
        );
        Ok(match verb {
            "pause" => Action::Pause {},
            "partition" => network(Shape::Full, Effect::Drop { share: 1.0 }),
            "loss" => network(
                Shape::OneWay,
                Effect::Drop { share: self.packets.context("give `packets`, such as 20%")?.0 },
            ),
            "delay" => network(
                Shape::OneWay,
                Effect::Delay {
                    latency: self.latency.context("give `latency`, such as 200ms")?.0,
                    jitter: self.jitter.0,
                },
            ),
            "bandwidth" => network(
                Shape::OneWay,
                Effect::Limit { bytes_per_second: self.rate.context("give `rate`, such as 1Mbit/s")?.0 },
            ),
            "dnsFailure" => network(Shape::Deaf, Effect::FailDns { names: self.domains.clone() }),
            "cpu" => Action::Cpu { workers, load: self.load.map_or(1.0, |load| load.0) },
            "memory" => Action::Memory { bytes: self.size.context("give `size`, such as 256Mi")?.0 },
            "fullVolume" => Action::Fill {
                path: self.path.clone().context("give `path`, at which the volume is mounted")?,
            },
            _ => bail!("there is no fault {verb:?}: see kubectl explain experiment.spec.faults"),
        })
    }
}
