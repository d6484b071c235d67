//! Adds the flags that only a standalone member takes. `balsa_store::Args` knows their names, and refuses them elsewhere.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow};
use balsa_base::flags::duration;
use balsa_store::mvcc::compaction;
use clap::{ArgMatches, Command, FromArgMatches};

const EXTRA: [(&str, &str, &str); 15] = [
    (
        "compaction-batch-limit",
        "COUNT",
        "Number of revisions that one step of a compaction looks at. Default: 1000",
    ),
    (
        "compaction-sleep-interval",
        "DURATION",
        "Shortest pause between the steps of a long compaction. Default: as long as the step took",
    ),
    (
        "discovery-endpoints",
        "URLS",
        "Another store or etcd through which new members find each other, instead of --initial-cluster",
    ),
    ("discovery-token", "NAME", "Name of the new cluster in the discovery service"),
    ("discovery-cacert", "FILE", "CA that signed the discovery service's certificate"),
    ("discovery-cert", "FILE", "Client certificate for the discovery service"),
    ("discovery-key", "FILE", "Key of --discovery-cert"),
    ("discovery-user", "NAME", "User of the discovery service"),
    ("discovery-password", "TEXT", "Password of --discovery-user"),
    (
        "discovery-insecure-transport",
        "BOOL",
        "Use no TLS unless an endpoint or a certificate asks for it. Default: true",
    ),
    ("discovery-insecure-skip-tls-verify", "BOOL", "Accept any certificate from the discovery service"),
    ("discovery-dial-timeout", "DURATION", "Timeout for connecting to the discovery service. Default: 2s"),
    ("discovery-request-timeout", "DURATION", "Timeout for requests to the discovery service. Default: 5s"),
    ("discovery-keepalive-time", "DURATION", "Interval of pings to the discovery service. Default: 2s"),
    ("discovery-keepalive-timeout", "DURATION", "Timeout for those pings. Default: 6s"),
];

pub struct Args {
    pub(super) member: balsa_store::Args,
    pub(super) extra: Extra,
}

/// The flags that have a value, by name.
pub(super) struct Extra(pub BTreeMap<&'static str, String>);

impl Extra {
    pub fn set_compaction_pace(&self) -> Result<()> {
        let value = |flag| self.0.get(flag).map_or("0", String::as_str);
        let records = value("compaction-batch-limit")
            .parse()
            .context("--compaction-batch-limit must be a whole number")?;
        let pause = duration::parse(value("compaction-sleep-interval"))
            .map_err(|error| anyhow!("--compaction-sleep-interval: {error}"))?;
        compaction::set_pace(records, pause);
        Ok(())
    }
}

impl clap::Args for Args {
    fn augment_args(command: Command) -> Command {
        EXTRA.into_iter().fold(balsa_store::Args::augment_args(command), |command, (flag, value, help)| {
            command.mut_arg(flag, |arg| {
                arg.hide(false)
                    .hide_env_values(true)
                    .value_name(value)
                    .help(help)
                    .help_heading("Compaction and discovery")
            })
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Args {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut matches = matches.clone();
        let mut extra: BTreeMap<_, String> =
            EXTRA.into_iter().filter_map(|(flag, ..)| Some((flag, matches.remove_one(flag)?))).collect();
        let member = balsa_store::Args::from_arg_matches_mut(&mut matches)?;
        extra.retain(|_, value| !value.is_empty() && member.config_file.is_none());
        Ok(Self { member, extra: Extra(extra) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
