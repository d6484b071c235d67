//! The kinds of `chaos.balsa.local/v1`.

mod client_fault;
pub mod decoded;
pub mod expectation;
pub mod experiment;
pub mod fault;
pub mod machine_fault;
mod object;
pub mod schedule;
pub mod schema;
pub mod spec;
pub mod strike;
mod targets;
pub mod units;

pub use object::{HasStatus, Kind, Object};
pub use targets::Targets;

pub const API_VERSION: &str = "chaos.balsa.local/v1";

pub type Experiment<const OF_CLUSTER: bool = false> = Object<spec::ExperimentSpec, OF_CLUSTER>;
pub type Schedule<const OF_CLUSTER: bool = false> = Object<spec::ScheduleSpec, OF_CLUSTER>;
pub type Strike = Object<strike::StrikeSpec>;
/// Except in requests, it is handled as an [`Experiment`] without a namespace.
pub type ClusterExperiment = Experiment<true>;
pub type ClusterSchedule = Schedule<true>;

impl<const OF_CLUSTER: bool> Kind for Experiment<OF_CLUSTER> {
    const NAME: &str = if OF_CLUSTER { "ClusterExperiment" } else { "Experiment" };
    const PLURAL: &str = if OF_CLUSTER { "clusterexperiments" } else { "experiments" };
}

impl<const OF_CLUSTER: bool> Kind for Schedule<OF_CLUSTER> {
    const NAME: &str = if OF_CLUSTER { "ClusterSchedule" } else { "Schedule" };
    const PLURAL: &str = if OF_CLUSTER { "clusterschedules" } else { "schedules" };
}

impl Kind for Strike {
    const NAME: &str = "Strike";
    const PLURAL: &str = "strikes";
}
