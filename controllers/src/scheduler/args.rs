//! The command line of `balsa scheduler`, with kube-scheduler's flag names.

use std::path::PathBuf;

use balsa_proto::client::ClientConfig;
use clap::Args;

use crate::args::{ElectionArgs, HealthArgs, SCHEDULER_PORT, client_config};
use crate::error::Error;
use crate::health::HealthConfig;
use crate::run::LeaderElection;

#[derive(Args, Clone, Debug)]
pub struct SchedulerArgs {
    /// File that says how to reach the apiserver, and as whom
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    pub health: HealthArgs,
    #[command(flatten)]
    pub election: ElectionArgs,
    /// Name of the lease of the leader
    #[arg(long, default_value = "kube-scheduler")]
    pub leader_elect_resource_name: String,
}

/// Everything that `run_scheduler` needs.
#[derive(Clone)]
pub struct SchedulerConfig {
    pub client: ClientConfig,
    /// Pods with this `spec.schedulerName` are ours.
    pub scheduler_name: String,
    pub health: HealthConfig,
    pub leader_election: Option<LeaderElection>,
}

impl SchedulerArgs {
    pub fn into_config(self) -> Result<SchedulerConfig, Error> {
        Ok(SchedulerConfig {
            client: client_config(self.kubeconfig.as_ref(), "kube-scheduler")?,
            scheduler_name: "default-scheduler".to_owned(),
            health: self.health.config(SCHEDULER_PORT),
            leader_election: self.election.config(&self.leader_elect_resource_name),
        })
    }
}
