//! Adds the flags that only `balsa apiserver` takes. [`Args`] knows their names, and refuses them elsewhere.

use std::path::Path;
use std::str::FromStr;

use clap::{ArgMatches, Command, FromArgMatches};

use crate::args::Args;
use crate::config::Config;
use crate::config_error::{ConfigError, read};
use crate::egress::Egress;
use crate::peers::PeerConfig;
use crate::storage::Override;

/// It may be repeated, and its values add up.
const OVERRIDES: &str = "etcd-servers-overrides";

const FLAGS: [(&str, &str, &str); 5] = [
    (
        OVERRIDES,
        "LIST",
        "Other stores for Events and Leases, such as /events#URL;URL,coordination.k8s.io/leases#URL",
    ),
    (
        "egress-selector-config-file",
        "FILE",
        "EgressSelectorConfiguration that names proxies, such as Konnectivity",
    ),
    (
        "peer-ca-file",
        "FILE",
        "CA of the other API servers. Requests for resources that only they serve are forwarded to them",
    ),
    (
        "peer-advertise-ip",
        "IP",
        "Address at which other API servers reach this one. Defaults to --advertise-address",
    ),
    (
        "peer-advertise-port",
        "PORT",
        "Port at which other API servers reach this one. Defaults to --secure-port",
    ),
];

/// The settings that only `balsa apiserver` has.
#[derive(Default)]
pub struct Standalone {
    pub(crate) peers: Option<PeerConfig>,
    pub(crate) overrides: Vec<Override>,
    pub(crate) egress: Egress,
}

pub struct StandaloneArgs {
    pub common: Args,
    /// In the order of `FLAGS`.
    values: [Option<String>; 5],
}

impl StandaloneArgs {
    #[doc(hidden)]
    pub fn load(self) -> Result<(Config, Standalone), ConfigError> {
        self.load_or(Egress::default())
    }

    /// `default_egress` applies if the flags name no file.
    pub(crate) fn load_or(self, default_egress: Egress) -> Result<(Config, Standalone), ConfigError> {
        let [overrides, egress, ca, ip, port] = self.values;
        let overrides = Override::parse(&overrides.unwrap_or_default())?;
        let egress = match &egress {
            Some(path) => Egress::parse(&read(Path::new(path))?).map_err(|why| invalid(path, why))?,
            None => default_egress,
        };
        let config = self.common.load(&egress)?;
        if ca.is_none() && ip.is_none() && port.is_none() {
            return Ok((config, Standalone { peers: None, overrides, egress }));
        }
        let mut peers = PeerConfig {
            ip: parse("--peer-advertise-ip", ip, "an IP address")?,
            port: parse("--peer-advertise-port", port, "a port number")?,
            link: None,
        };
        if let Some(path) = ca {
            let Some(identity) = config.aggregation.identity.clone() else {
                let expected = "usable without --proxy-client-cert-file";
                return Err(ConfigError::Value { flag: "--peer-ca-file", value: path, expected });
            };
            peers.trust(&read(Path::new(&path))?, identity, &egress).map_err(|why| invalid(&path, why))?;
        }
        Ok((config, Standalone { peers: Some(peers), overrides, egress }))
    }
}

fn invalid(path: &str, why: String) -> ConfigError {
    ConfigError::Read { path: path.into(), source: std::io::Error::other(why) }
}

fn parse<T: FromStr>(
    flag: &'static str,
    value: Option<String>,
    expected: &'static str,
) -> Result<Option<T>, ConfigError> {
    value.map(|value| value.parse().map_err(|_| ConfigError::Value { flag, value, expected })).transpose()
}

impl clap::Args for StandaloneArgs {
    fn augment_args(command: Command) -> Command {
        FLAGS
            .into_iter()
            .fold(Args::augment_args(command), |command, (flag, value, help)| {
                command.mut_arg(flag, |arg| arg.hide(false).num_args(1).value_name(value).help(help))
            })
            .mut_arg(OVERRIDES, |arg| arg.action(clap::ArgAction::Append))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for StandaloneArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut matches = matches.clone();
        let values = FLAGS.map(|(flag, ..)| {
            matches
                .remove_many::<String>(flag)
                .map(|values| Vec::from_iter(values).join(","))
                .filter(|it| !it.is_empty())
        });
        Ok(Self { common: Args::from_arg_matches_mut(&mut matches)?, values })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
