//! Flags of the leader election, which the controllers and the scheduler share.

use std::time::Duration;

use balsa_base::flags::value;
use balsa_client::LeaseTiming;
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};

use super::LeaderElection;
use crate::flags::{config_file, period};

#[derive(Args, Clone, Debug)]
pub struct ElectionArgs {
    /// Use leader election, so that only one of several replicas is active
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, require_equals = true, default_value_t = true,
          default_missing_value = "true", value_parser = value::boolean)]
    pub leader_elect: bool,
    /// Namespace of the Lease used for leader election
    #[arg(long, default_value = "kube-system")]
    pub leader_elect_resource_namespace: String,
    /// Resource type used for leader election
    #[arg(long, default_value = "leases", value_parser = ["leases"])]
    pub leader_elect_resource_lock: String,
    #[command(flatten)]
    pub timing: Timing,
}

impl ElectionArgs {
    pub fn config(&self, name: &str) -> Option<LeaderElection> {
        let namespace = self.leader_elect_resource_namespace.clone();
        self.leader_elect.then(|| LeaderElection {
            timing: self.timing.0,
            ..LeaderElection::new(namespace, name.to_owned())
        })
    }
}

/// The three durations, checked against each other.
#[derive(Clone, Debug)]
pub struct Timing(pub LeaseTiming);

/// Flag, default and help.
const DURATIONS: [(&str, &str, &str); 3] = [
    (
        "leader-elect-lease-duration",
        "15s",
        "How long a standby waits after the leader's last renewal before it takes over",
    ),
    (
        "leader-elect-renew-deadline",
        "10s",
        "How long the leader stays active while it cannot renew the Lease",
    ),
    ("leader-elect-retry-period", "2s", "Interval between attempts to acquire or renew the Lease"),
];

impl Args for Timing {
    fn augment_args(command: Command) -> Command {
        command.args(DURATIONS.map(|(flag, default, help)| {
            Arg::new(flag)
                .long(flag)
                .value_name("DURATION")
                .default_value(default)
                .help(help)
                .value_parser(period)
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Timing {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let [lease_duration, renew_deadline, retry_period] =
            DURATIONS.map(|(flag, ..)| *matches.get_one::<Duration>(flag).expect("it has a default"));
        // A file may set the other durations; the check runs again when it has been read.
        let is_complete = config_file(matches).is_none();
        if is_complete && (lease_duration <= renew_deadline || renew_deadline <= retry_period) {
            let message = "--leader-elect-lease-duration must be longer than --leader-elect-renew-deadline, \
                           and that longer than --leader-elect-retry-period, or two replicas could lead\n";
            return Err(clap::Error::raw(ErrorKind::ValueValidation, message));
        }
        Ok(Self(LeaseTiming { lease_duration, renew_deadline, retry_period }))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
