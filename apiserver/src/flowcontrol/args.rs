//! Flags about how many requests are served at a time.

use clap::ArgAction;

#[derive(Debug, Clone, clap::Args)]
pub struct FlowControlArgs {
    /// Queue requests under load as FlowSchemas and PriorityLevelConfigurations specify (API Priority and Fairness)
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = true)]
    pub enable_priority_and_fairness: bool,
    /// Limit on concurrent read requests. With API Priority and Fairness, the priority levels share the sum of this and
    /// --max-mutating-requests-inflight
    #[arg(long, default_value_t = 400)]
    pub max_requests_inflight: u32,
    /// Limit on concurrent write requests. See also --max-requests-inflight
    #[arg(long, default_value_t = 200)]
    pub max_mutating_requests_inflight: u32,
}

#[derive(Debug, Clone, Copy)]
pub struct FlowControlConfig {
    pub is_fair: bool,
    pub reading: u32,
    pub writing: u32,
}

impl FlowControlArgs {
    pub fn config(&self) -> Result<FlowControlConfig, String> {
        let (reading, writing) = (self.max_requests_inflight, self.max_mutating_requests_inflight);
        let is_fair = self.enable_priority_and_fairness;
        if is_fair && reading == 0 && writing == 0 {
            return Err(
                "--max-requests-inflight and --max-mutating-requests-inflight must add up to something \
                        positive, or --enable-priority-and-fairness=false"
                    .to_owned(),
            );
        }
        Ok(FlowControlConfig { is_fair, reading, writing })
    }
}
