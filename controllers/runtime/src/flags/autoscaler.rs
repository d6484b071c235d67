//! `--horizontal-pod-autoscaler-…`

use std::time::Duration;

use balsa_base::flags::duration;
use clap::{Args, Command, FromArgMatches};

use super::{number, period};

#[derive(Args, Clone, Debug)]
pub struct AutoscalerFlags {
    /// Time between two readings of an autoscaler's metrics
    #[arg(long = "horizontal-pod-autoscaler-sync-period", default_value = "15s", value_parser = period)]
    pub sync_period: Duration,
    /// A workload does not shrink below any recommendation of this time
    #[arg(long = "horizontal-pod-autoscaler-downscale-stabilization", default_value = "5m", value_parser = duration::parse)]
    pub downscale_stabilization: Duration,
    /// Share by which a metric may miss its target without scaling
    #[arg(long = "horizontal-pod-autoscaler-tolerance", default_value = "0.1", value_parser = number::<f64>)]
    pub tolerance: f64,
    /// Time after a pod's start in which its CPU use counts only once it is ready
    #[arg(long = "horizontal-pod-autoscaler-cpu-initialization-period", default_value = "5m", value_parser = duration::parse)]
    pub cpu_initialization: Duration,
    /// A pod that is unready since this early after its start counts as never ready
    #[arg(long = "horizontal-pod-autoscaler-initial-readiness-delay", default_value = "30s", value_parser = duration::parse)]
    pub readiness_delay: Duration,
}

impl Default for AutoscalerFlags {
    fn default() -> Self {
        let matches = Self::augment_args(Command::new("defaults")).get_matches_from(["defaults"]);
        Self::from_arg_matches(&matches).expect("every flag has a default")
    }
}
