//! The released shapes of partitions, which `LinkShape` succeeds.

use std::collections::BTreeSet;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::job::Effect;
use crate::link_shape::{self, LinkShape};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
#[value(rename_all = "snake_case")]
pub enum Shape {
    /// Drop packets in both directions between the target and the other machines
    #[default]
    Full,
    /// Drop packets from the target to the other machines
    OneWay,
    /// Drop packets from the other machines to the target. To block only its peer port, and keep its outgoing
    /// connections, use port_refused (resets connections) or port_dropped (drops packets)
    #[serde(alias = "port_refused", alias = "port_dropped")]
    #[value(alias = "port_refused", alias = "port_dropped")]
    Deaf,
    /// Each member reaches only its two neighbours on a ring; with five members, each sees a different majority
    Ring,
    /// Split the members into two halves; only the first target reaches both
    Bridge,
}

/// Narrows [`Shape::Deaf`] to the peer port. [`Shape`] is released and exhaustive, so these are aliases of that variant.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClosedPort {
    Refused,
    Dropped,
}

impl ClosedPort {
    pub fn of_shape(name: &str) -> Option<Self> {
        match name {
            "port_refused" => Some(Self::Refused),
            "port_dropped" => Some(Self::Dropped),
            _ => None,
        }
    }
}

pub fn partition_effect(port: Option<ClosedPort>) -> Effect {
    if port == Some(ClosedPort::Refused) { Effect::Refuse {} } else { Effect::Drop { share: 1.0 } }
}

/// The links (from, to) that are cut among these machines, of which `aside` are the target.
pub fn cuts(shape: Shape, among: &[usize], aside: &[usize]) -> BTreeSet<(usize, usize)> {
    link_shape::cuts(shape.into(), among, aside)
}

impl From<Shape> for LinkShape {
    fn from(shape: Shape) -> Self {
        match shape {
            Shape::Full => Self::Full,
            Shape::OneWay => Self::OneWay,
            Shape::Deaf => Self::Deaf,
            Shape::Ring => Self::Ring,
            Shape::Bridge => Self::Bridge,
        }
    }
}

impl From<LinkShape> for Shape {
    fn from(shape: LinkShape) -> Self {
        match shape {
            LinkShape::Full => Self::Full,
            LinkShape::OneWay => Self::OneWay,
            LinkShape::Deaf | LinkShape::PortRefused | LinkShape::PortDropped => Self::Deaf,
            LinkShape::Ring => Self::Ring,
            LinkShape::Bridge => Self::Bridge,
        }
    }
}
