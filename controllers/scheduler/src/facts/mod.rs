//! Holds the facts about one pod or one node that decisions read.

mod disk;
mod footprint;
mod node_facts;
mod node_info;
mod pod_facts;
mod term;

pub use self::disk::Disk;
pub use self::footprint::{ClaimUse, Cohort, Footprint, Footprints, PREEMPTED, Uid};
pub use self::node_facts::NodeFacts;
pub use self::node_info::{NodeId, NodeInfo};
pub use self::pod_facts::PodFacts;
pub use self::term::{Relation, Term};
