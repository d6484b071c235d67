//! `--horizontal-pod-autoscaler-…`

use std::time::Duration;

use balsa_base::flags::duration;
use clap::{Args, Command, FromArgMatches};

use super::{number, period};

#[derive(Args, Clone, Debug)]
pub struct AutoscalerFlags {
    /// How often each HorizontalPodAutoscaler reads its metrics
    #[arg(long = "horizontal-pod-autoscaler-sync-period", default_value = "15s", value_parser = period)]
    pub sync_period: Duration,
    /// Do not scale a workload below the highest replica count recommended within this window
    #[arg(long = "horizontal-pod-autoscaler-downscale-stabilization", default_value = "5m", value_parser = duration::parse)]
    pub downscale_stabilization: Duration,
    /// Fraction by which a metric may differ from its target before the workload is scaled
    #[arg(long = "horizontal-pod-autoscaler-tolerance", default_value = "0.1", value_parser = number::<f64>)]
    pub tolerance: f64,
    /// For this long after a pod starts, use only the CPU samples taken since it became Ready
    #[arg(long = "horizontal-pod-autoscaler-cpu-initialization-period", default_value = "5m", value_parser = duration::parse)]
    pub cpu_initialization: Duration,
    /// Ignore the CPU usage of an unready pod whose readiness last changed within this time of its start
    #[arg(long = "horizontal-pod-autoscaler-initial-readiness-delay", default_value = "30s", value_parser = duration::parse)]
    pub readiness_delay: Duration,
}

impl Default for AutoscalerFlags {
    fn default() -> Self {
        let matches = Self::augment_args(Command::new("defaults")).get_matches_from(["defaults"]);
        Self::from_arg_matches(&matches).expect("every flag has a default")
    }
}
