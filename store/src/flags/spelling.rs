//! Spellings that etcd takes beside those of its help: `-name` for `--name`, and `experimental-` before flags that 3.6
//! renamed, whose variables and keys of `--config-file` have the older names as well.

use clap::{ArgMatches, Command};

use super::environment::variable;
pub use crate::compat::spelling::*;

/// etcd 3.4 and 3.5 call these flags `experimental-…`.
const RENAMED: [&str; 18] = [
    "backend-bbolt-freelist-type",
    "bootstrap-defrag-threshold-megabytes",
    "compact-hash-check-time",
    "compaction-batch-limit",
    "compaction-sleep-interval",
    "corrupt-check-time",
    "distributed-tracing-address",
    "distributed-tracing-instance-id",
    "distributed-tracing-sampling-rate",
    "distributed-tracing-service-name",
    "downgrade-check-time",
    "enable-distributed-tracing",
    "memory-mlock",
    "peer-skip-client-san-verification",
    "snapshot-catchup-entries",
    "warning-apply-duration",
    "warning-unary-request-duration",
    "watch-progress-notify-interval",
];
const PREFIX: &str = "experimental-";

/// Gives the flags that are there already their older names.
#[derive(Debug, Clone, Default)]
pub struct OlderNames;

impl clap::Args for OlderNames {
    fn augment_args(command: Command) -> Command {
        RENAMED.iter().fold(command, |command, name| {
            let older = format!("{PREFIX}{name}");
            let by_older =
                std::env::var_os(variable(name)).is_none() && std::env::var_os(variable(&older)).is_some();
            let id = command
                .get_arguments()
                .find(|arg| arg.get_long() == Some(name))
                .map(|arg| arg.get_id().clone());
            command.mut_arg(id.expect("every renamed flag acts or is refused"), |arg| {
                // clap asks for names that live as long as the process.
                let arg = if by_older { arg.env(&*variable(&older).leak()) } else { arg };
                arg.alias(&*older.leak())
            })
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for OlderNames {
    fn from_arg_matches(_: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(OlderNames)
    }

    fn update_from_arg_matches(&mut self, _: &ArgMatches) -> Result<(), clap::Error> {
        Ok(())
    }
}

pub fn older_variables() -> impl Iterator<Item = String> {
    RENAMED.iter().map(|name| variable(&format!("{PREFIX}{name}")))
}

/// The flag that a key of a file means.
pub fn newer(name: &str) -> &str {
    name.strip_prefix(PREFIX).filter(|name| RENAMED.contains(name)).unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_their_older_names_too() {
        assert_eq!(newer("experimental-corrupt-check-time"), "corrupt-check-time");
        assert_eq!(newer("experimental-initial-corrupt-check"), "experimental-initial-corrupt-check");
    }
}
