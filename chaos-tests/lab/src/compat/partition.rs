//! The released steps that build a partition.

use balsa_faults::link_shape::LinkShape;
use balsa_faults::shape::ClosedPort;
pub use balsa_faults::shape::Shape;

use super::degrade::Degrade;
use crate::faults::partition::Partition;
use crate::faults::{Arena, Fault};

impl Partition {
    /// `aside` are machines.
    pub fn new(shape: Shape, arena: &dyn Arena, aside: Vec<usize>) -> Self {
        Self::of(shape.into(), None, arena, aside)
    }
}

impl Fault {
    /// Applies the name by which a partition's shape was given: `port_refused` and `port_dropped` narrow it to the peer port.
    pub fn with_shape(self, name: Option<&str>, arena: &dyn Arena) -> Self {
        let shape = match name.and_then(ClosedPort::of_shape) {
            Some(ClosedPort::Refused) => LinkShape::PortRefused,
            Some(ClosedPort::Dropped) => LinkShape::PortDropped,
            None => return self,
        };
        let Self::Partition(partition) = self else { return self };
        Self::Partition(Partition::of(shape, partition.effect, arena, partition.aside))
    }

    /// Turns a partition into loss or delay on the same links.
    pub fn degraded(mut self, degrade: Option<&Degrade>) -> Self {
        if let Self::Partition(partition) = &mut self {
            partition.effect = degrade.map(Degrade::effect);
        }
        self
    }
}
