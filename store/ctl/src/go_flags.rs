//! Makes clap read flags as Go's flag packages do.
//! That means `--prefix=true` beside `--prefix`, values that begin with a dash, flags
//! that are repeated, and flags before their subcommand.

use std::ffi::OsString;

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, Command, CommandFactory, FromArgMatches};

/// The command line of `T`, read Go's way.
pub fn command<T: CommandFactory>() -> Command {
    tame(T::command()).args_override_self(true)
}

/// For words that are not the process's own arguments.
pub fn parse<T: CommandFactory + FromArgMatches>(words: Vec<String>) -> Result<T, clap::Error> {
    parse_raw(words.into_iter().map(OsString::from).collect())
}

pub(crate) fn parse_raw<T: CommandFactory + FromArgMatches>(words: Vec<OsString>) -> Result<T, clap::Error> {
    let matches = command::<T>().try_get_matches_from(words)?;
    T::from_arg_matches(&matches)
}

/// Moves the flags that precede the last subcommand behind it, in their order. `words` begins with the program's name. A line
/// that names no complete command stays as it is.
pub(crate) fn flags_last(root: &Command, words: Vec<OsString>) -> Vec<OsString> {
    let (mut command, mut known): (_, Vec<&Arg>) = (root, root.get_arguments().collect());
    let mut rest = words.iter();
    let (mut path, mut flags): (Vec<_>, Vec<_>) = (rest.next().into_iter().collect(), Vec::new());
    let mut follows_flag = false;
    while command.has_subcommands() {
        let Some(word) = rest.next().filter(|word| *word != "--") else { return words };
        if let Some(subcommand) = command.find_subcommand(word) {
            command = subcommand;
            known.extend(command.get_arguments());
            path.push(word);
            follows_flag = false;
        } else if known.iter().any(|arg| takes_next_word(arg, word)) {
            flags.extend([Some(word), rest.next()].into_iter().flatten());
            follows_flag = false;
        } else {
            // A flag of a later subcommand is not known yet. The word after it is its value, unless that is a subcommand.
            let is_flag = word.as_encoded_bytes().starts_with(b"-");
            if !is_flag && !follows_flag {
                return words;
            }
            flags.push(word);
            follows_flag = is_flag;
        }
    }
    path.into_iter().chain(flags).chain(rest).cloned().collect()
}

fn takes_next_word(arg: &Arg, word: &OsString) -> bool {
    let names =
        [arg.get_long().map(|long| format!("--{long}")), arg.get_short().map(|short| format!("-{short}"))];
    let is_named = names.iter().flatten().any(|name| word == name.as_str());
    is_named && arg.get_action().takes_values() && !arg.is_require_equals_set()
}

fn tame(command: Command) -> Command {
    let names: Vec<String> = command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
    let command = command.mut_args(tame_arg);
    names.into_iter().fold(command, |command, name| command.mut_subcommand(name, tame))
}

fn tame_arg(arg: Arg) -> Arg {
    match arg.get_action() {
        ArgAction::SetTrue => arg
            .action(ArgAction::Set)
            .num_args(0..=1)
            .require_equals(true)
            .value_parser(BoolishValueParser::new())
            .hide_possible_values(true)
            .hide_default_value(true)
            .default_value("false")
            .default_missing_value("true"),
        ArgAction::Set if arg.get_long().is_some() && !arg.is_require_equals_set() => {
            arg.allow_hyphen_values(true)
        }
        _ => arg,
    }
}

#[cfg(test)]
mod tests {
    #[derive(Debug, clap::Parser)]
    #[command(no_binary_name = true)]
    struct Line {
        #[arg(long)]
        prefix: bool,
        #[arg(long, default_value_t = 0)]
        limit: i64,
    }

    #[test]
    fn flags_read_as_in_go() {
        let line = |text: &str| {
            let words = text.split_whitespace().map(str::to_owned).collect();
            super::parse::<Line>(words).map(|line| (line.prefix, line.limit)).ok()
        };
        assert_eq!(line("--prefix"), Some((true, 0)));
        assert_eq!(line("--prefix=false --limit -1"), Some((false, -1)));
        assert_eq!(line("--prefix=maybe"), None);
    }
}
