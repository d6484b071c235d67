//! `--concurrent-…-syncs`: one flag for each controller that has one in the registry.

use std::collections::BTreeMap;

use balsa_controller_runtime::reconcile::driver::Controller;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};

use crate::registry::{Entry, PRESENT};

/// The numbers that were given, by flag.
#[derive(Clone, Debug)]
pub struct Workers(BTreeMap<&'static str, u16>);

impl Workers {
    pub fn applied_to(&self, entry: &Entry) -> Controller {
        let given = self.0.get(entry.workers_flag).map(|count| usize::from(*count).max(1));
        Controller { workers: given.unwrap_or(entry.controller.workers), ..entry.controller }
    }
}

fn adjustable() -> impl Iterator<Item = &'static Entry> {
    PRESENT.iter().filter(|entry| !entry.workers_flag.is_empty())
}

impl Args for Workers {
    fn augment_args(command: Command) -> Command {
        command.args(adjustable().map(|Entry { controller, workers_flag, .. }| {
            let help = format!(
                "Number of objects that {} reconciles in parallel [default: {}]",
                controller.name, controller.workers
            );
            Arg::new(workers_flag)
                .long(workers_flag)
                .value_name("N")
                .help(help)
                .value_parser(value_parser!(u16))
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Workers {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |entry: &Entry| Some((entry.workers_flag, *matches.get_one::<u16>(entry.workers_flag)?));
        Ok(Self(adjustable().filter_map(given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
