//! All flags of a member. It succeeds [`Args`], which is released and cannot grow.

use clap::{ArgMatches, Command, FromArgMatches};

use super::{Args, file};
use crate::config::{CompactionPace, ConfigError, Settings};
use crate::flags::environment;
use crate::flags::later::{CheckFlags, CompactionFlags, DiscoveryFlags};

const HEADING: &str = "Compaction and discovery";

#[derive(Clone)]
pub struct Flags {
    pub member: Args,
    pub checks: CheckFlags,
    pub compaction: CompactionFlags,
    /// The caller acts on these, because that needs a client of another store.
    pub discovery: DiscoveryFlags,
}

impl Flags {
    /// The settings of `--config-file` if there is one, these otherwise.
    pub fn resolve(self) -> Result<Flags, ConfigError> {
        match &self.member.config_file {
            Some(path) => Ok(file::read_as(path)?),
            None => Ok(self),
        }
    }

    pub fn into_settings(self) -> Result<Settings, ConfigError> {
        let defaults = Settings::new(self.member.into_config()?);
        let CheckFlags { auto_repair, scrub_interval, hash_compactions, reconfig_settle_time } = self.checks;
        let compaction_pace = CompactionPace {
            step_records: self.compaction.batch_limit.filter(|records| *records > 0),
            shortest_pause: self.compaction.sleep_interval,
        };
        let scrub_interval = scrub_interval.unwrap_or(defaults.scrub_interval);
        Ok(Settings {
            auto_repair,
            scrub_interval,
            hash_compactions,
            reconfig_settle_time,
            compaction_pace,
            ..defaults
        })
    }
}

impl clap::Args for Flags {
    fn augment_args(command: Command) -> Command {
        let typed = DiscoveryFlags::augment_args(CompactionFlags::augment_args(Command::new("store")));
        let command = typed.get_arguments().fold(Args::augment_args(command), |command, typed| {
            if typed.get_long().is_some() {
                return command.arg(typed.clone().help_heading(HEADING));
            }
            // `Args` declares the others with their variables and older names, in order to refuse them.
            command.mut_arg(typed.get_id(), |arg| {
                arg.hide(false)
                    .hide_env_values(true)
                    .default_value("")
                    .hide_default_value(true)
                    .value_parser(typed.get_value_parser().clone())
                    .value_names(typed.get_value_names().unwrap_or_default())
                    .help(typed.get_help().cloned().unwrap_or_default())
                    .help_heading(HEADING)
            })
        });
        CheckFlags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        environment::check_conflicts(matches)?;
        // Reading a flag removes it, so `Args` finds none of the others to refuse.
        let matches = &mut matches.clone();
        Ok(Flags {
            checks: CheckFlags::from_arg_matches_mut(matches)?,
            compaction: CompactionFlags::from_arg_matches_mut(matches)?,
            discovery: DiscoveryFlags::from_arg_matches_mut(matches)?,
            member: Args::from_arg_matches_mut(matches)?,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}

#[cfg(test)]
mod tests {
    use std::any::TypeId;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_file_takes_the_flags_that_args_lacks() {
        let text = "auto-repair: true\nscrub-interval: 1h\nreconfig-settle-time: 5000000000\nhash-compactions: true\n\
                    experimental-compaction-batch-limit: 7\ncompaction-sleep-interval: 1000000\n\
                    discovery-token: shop\ndiscovery-endpoints: [a:1, b:2]\ndiscovery-dial-timeout: 3000000000\n";
        let flags: Flags = file::parse_as(text).unwrap();
        assert_eq!(flags.discovery.endpoints.as_deref(), Some("a:1,b:2"));
        assert_eq!(flags.discovery.dial_timeout, Some(Duration::from_secs(3)));
        let settings = flags.into_settings().unwrap();
        assert!(settings.auto_repair && settings.hash_compactions);
        assert_eq!(
            [settings.scrub_interval, settings.reconfig_settle_time].map(|time| time.as_secs()),
            [3600, 5]
        );
        assert_eq!(settings.compaction_pace.step_records, Some(7));
        assert_eq!(settings.compaction_pace.shortest_pause, Some(Duration::from_millis(1)));
        assert!(file::parse_as::<Flags>("compaction-batch-limit: many").is_err());
    }

    #[test]
    fn a_file_takes_each_duration_in_nanoseconds() {
        let command = <Flags as clap::Args>::augment_args(Command::new("store"));
        let types = [TypeId::of::<Duration>(), TypeId::of::<Option<Duration>>()];
        let durations = command
            .get_arguments()
            .filter(|arg| types.iter().any(|id| arg.get_value_parser().type_id() == *id));
        let names = Vec::from_iter(durations.filter_map(clap::Arg::get_long));
        assert!(names.contains(&"scrub-interval"));
        for name in names {
            assert!(
                file::parse_as::<Flags>(&format!("{name}: 5000000000")).is_ok(),
                "DURATIONS lacks {name}"
            );
        }
    }
}
