//! The released form of `loss` and `delay`, in which each is a partition with another effect.

use std::time::Duration;

use balsa_faults::Effect;
use balsa_faults::shape::Shape;
use balsa_workloads::duration;
use clap::Subcommand;
use serde::Deserialize;

use super::verb::Verb;
use crate::faults::Target;
use crate::faults::spec::{TARGET_HELP, percent, target};

#[derive(Clone, Debug, Deserialize, Subcommand)]
#[serde(tag = "verb", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Degrade {
    /// Drop a share of the packets between machines
    Loss {
        #[command(flatten)]
        #[serde(skip)]
        links: Links,
        /// The share to drop, in percent and with the sign
        #[arg(long, value_parser = balsa_faults::percent)]
        #[serde(deserialize_with = "percent")]
        packets: f64,
    },
    /// Delay the packets between machines
    Delay {
        #[command(flatten)]
        #[serde(skip)]
        links: Links,
        /// Delay added to each packet
        #[arg(long, value_parser = duration::parse)]
        #[serde(deserialize_with = "duration::deserialize")]
        latency: Duration,
        /// The delay varies by up to this
        #[arg(long, value_parser = duration::parse, default_value = "0ms")]
        #[serde(default, deserialize_with = "duration::deserialize")]
        jitter: Duration,
    },
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct Links {
    #[arg(value_parser = target, help = TARGET_HELP)]
    target: Target,
    /// Which traffic to strike
    #[arg(long, value_enum, default_value_t = Shape::OneWay)]
    shape: Shape,
}

impl Degrade {
    /// The partition of the links that the command line names.
    pub fn partition(&self) -> Verb {
        let (Self::Loss { links, .. } | Self::Delay { links, .. }) = self;
        Verb::Partition { target: links.target.clone(), shape: links.shape }
    }

    pub(super) fn effect(&self) -> Effect {
        match *self {
            Self::Loss { packets, .. } => Effect::Drop { share: packets },
            Self::Delay { latency, jitter, .. } => Effect::Delay { latency, jitter },
        }
    }
}
