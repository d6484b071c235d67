//! Parses the flags of `balsa scheduler`, which have kube-scheduler's names.
//!
//! As in stock, a flag of the election that is given wins over the file of `--config`, and the file's kubeconfig over the flag.

use std::path::PathBuf;
use std::time::Duration;

use balsa_base::flags::kubernetes::{self, Features, LogFlags, gates, serving};
use balsa_base::flags::refused::no;
use balsa_base::flags::{Refusal, Refused, Table, duration};
use balsa_client::ClientConfig;
use balsa_controller_runtime::election::{ElectionArgs, LeaderElection};
use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::flags::{SCHEDULER_PORT, client_config, period};
use balsa_controller_runtime::health::HealthConfig;
use balsa_controller_runtime::health::flags::HealthArgs;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use crate::config::{ElectionEntry, File, NO_RATE, ONLY_JSON, Policy};
use crate::limits::WAIT_MAX;
use crate::parse::{ensure, read};

#[derive(Args, Clone, Debug)]
pub struct SchedulerArgs {
    #[command(flatten)]
    _refused: Refused<KubeScheduler>,
    #[command(flatten)]
    given: Given,
    /// KubeSchedulerConfiguration (v1) file that sets profiles, plugins and extenders
    #[arg(long, value_name = "FILE", default_value = "")]
    pub config: String,
    /// Kubeconfig with the address of the API server and the credentials to use
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// URL of the API server; overrides the one in the kubeconfig
    #[arg(long, value_name = "URL", default_value = "")]
    pub master: String,
    #[command(flatten)]
    pub health: HealthArgs,
    #[command(flatten)]
    pub election: ElectionArgs,
    /// Name of the Lease used for leader election
    #[arg(long, default_value = "kube-scheduler")]
    pub leader_elect_resource_name: String,
    /// Retry an unschedulable pod after this long, even if the cluster has not changed
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration::parse)]
    pub pod_max_in_unschedulable_pods_duration: Duration,
    #[command(flatten)]
    pub log: LogFlags,
    /// Feature gates of Kubernetes 1.37, as comma-separated NAME=true|false pairs
    #[arg(long, default_value = "", value_parser = gates::parse)]
    pub feature_gates: String,
}

/// Everything that `run_scheduler` needs.
#[derive(Clone)]
pub struct SchedulerConfig {
    pub client: ClientConfig,
    pub policy: Policy,
    pub health: HealthConfig,
    pub leader_election: Option<LeaderElection>,
}

#[derive(Debug, thiserror::Error)]
pub enum ArgsError {
    #[error("--config: {0}")]
    Config(String),
    #[error(transparent)]
    Kubeconfig(#[from] Error),
}

struct KubeScheduler;

/// The flags that stand on the command line, as opposed to those that have their default.
#[derive(Clone, Debug)]
struct Given(Vec<String>);

impl SchedulerArgs {
    pub fn into_config(mut self) -> Result<SchedulerConfig, ArgsError> {
        let policy = self.apply_file().map_err(ArgsError::Config)?;
        let mut client = client_config(self.kubeconfig.as_ref(), "kube-scheduler")?;
        if !self.master.is_empty() {
            client.server = self.master;
        }
        Ok(SchedulerConfig {
            client,
            policy,
            health: self.health.config(SCHEDULER_PORT),
            leader_election: self.election.config(&self.leader_elect_resource_name),
        })
    }

    fn apply_file(&mut self) -> Result<Policy, String> {
        let file =
            if self.config.is_empty() { File::default() } else { File::parse(&read(self.config.as_ref())?)? };
        let mut policy = file.policy()?;
        policy.features = Features::of(&self.feature_gates);
        policy.timing.parked_max = self.pod_max_in_unschedulable_pods_duration.min(WAIT_MAX);
        if !file.client_connection.kubeconfig.is_empty() {
            self.kubeconfig = Some(file.client_connection.kubeconfig.into());
        }
        self.apply_election(file.leader_election).map_err(|error| format!("leaderElection: {error}"))?;
        Ok(policy)
    }

    fn apply_election(&mut self, file: ElectionEntry) -> Result<(), String> {
        let Self { given, election, leader_elect_resource_name: name, .. } = self;
        let said = |text: String| (!text.is_empty()).then_some(text);
        given.fill("leader-elect", &mut election.leader_elect, file.leader_elect);
        given.fill("leader-elect-resource-name", name, said(file.resource_name));
        given.fill(
            "leader-elect-resource-namespace",
            &mut election.leader_elect_resource_namespace,
            said(file.resource_namespace),
        );
        let timing = &mut election.timing.0;
        for (flag, value, text) in [
            ("leader-elect-lease-duration", &mut timing.lease_duration, file.lease_duration),
            ("leader-elect-renew-deadline", &mut timing.renew_deadline, file.renew_deadline),
            ("leader-elect-retry-period", &mut timing.retry_period, file.retry_period),
        ] {
            // Go writes a duration that is not set as 0s.
            if !matches!(text.as_str(), "" | "0s") {
                given.fill(flag, value, Some(period(&text).map_err(|error| format!("{text}: {error}"))?));
            }
        }
        ensure(
            timing.lease_duration > timing.renew_deadline && timing.renew_deadline > timing.retry_period,
            "leaseDuration must be longer than renewDeadline, and that longer than retryPeriod",
        )
    }
}

impl Table for KubeScheduler {
    const REFUSALS: &'static [&'static [Refusal]] = &[
        &[
            no(
                "cert-dir",
                &[""],
                "the self-signed certificate is not saved; use --tls-cert-file for your own",
            ),
            no("kube-api-burst", &[], NO_RATE),
            no("kube-api-content-type", &["application/json", ""], ONLY_JSON),
            no("kube-api-qps", &["-1"], NO_RATE),
            no(
                "write-config-to",
                &[""],
                "the scheduler cannot export its configuration; start from the example in docs/reference/scheduler.md",
            ),
        ],
        kubernetes::REFUSALS,
        serving::REFUSALS,
    ];
}

impl Given {
    /// Takes the file's value unless the flag was given.
    fn fill<T>(&self, flag: &str, value: &mut T, from_file: Option<T>) {
        if let Some(from_file) = from_file.filter(|_| !self.0.iter().any(|given| given == flag)) {
            *value = from_file;
        }
    }
}

impl Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let ids = matches.ids().map(clap::Id::as_str);
        let given = ids.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Self(given.map(|id| id.replace('_', "-")).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|more| self.0.extend(more.0))
    }
}

#[cfg(test)]
mod tests {
    use balsa_controller_testing::pki::parse_flags;

    use super::*;

    fn parse(flags: &str) -> Result<SchedulerArgs, String> {
        parse_flags(flags)
    }

    #[test]
    fn a_flag_that_is_given_wins_over_the_file_even_with_its_default_value() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let fields = "clientConnection: {kubeconfig: k}\nleaderElection: {leaderElect: false, resourceName: second, retryPeriod: 3s}";
        std::fs::write(
            &file,
            format!("apiVersion: {}\nkind: KubeSchedulerConfiguration\n{fields}", crate::parse::API_VERSION),
        )
        .unwrap();
        let mut args =
            parse(&format!("--config={} --leader-elect=true --kubeconfig=other", file.path().display()))
                .unwrap();
        args.apply_file().unwrap();
        assert!(args.election.leader_elect);
        assert_eq!(args.election.timing.0.retry_period, Duration::from_secs(3));
        assert_eq!(args.leader_elect_resource_name, "second");
        assert_eq!(args.kubeconfig, Some("k".into()));
    }

    #[test]
    fn the_command_line_of_kubeadm_is_taken() {
        let flags = "--authentication-kubeconfig=k --authorization-kubeconfig=k --bind-address=127.0.0.1 --kubeconfig=k --leader-elect=true";
        assert_eq!(parse(flags).unwrap().health.security.authorization_kubeconfig, "k");
    }

    #[test]
    fn refusals_come_at_once() {
        let error = parse("--kube-api-qps=50 --write-config-to=x --profiling=false -v=2").unwrap_err();
        assert_eq!(error.matches("is not supported").count(), 2, "{error}");
    }
}
