//! Compares the process's environment and arguments with the flags that exist.

use std::ffi::OsString;

use clap::{Args as _, Command};

use super::Flags;
use crate::flags::environment::{PREFIX, variable};
use crate::flags::spelling::older_variables;

/// Names that look like a setting and are none.
pub fn unrecognized(names: impl Iterator<Item = String>) -> Vec<String> {
    let command = Flags::augment_args(Command::new("store"));
    let known = command.get_arguments().map(|arg| variable(arg.get_id().as_str()));
    let known: Vec<String> = known.chain(older_variables()).collect();
    names.filter(|name| name.starts_with(PREFIX) && !known.contains(name)).collect()
}

pub fn warn_about_unrecognized() {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for variable in unrecognized(names) {
        tracing::warn!(variable, "unrecognized environment variable");
    }
}

/// A process's own words, with two dashes before each flag that has one, if they start a store.
pub fn with_two_dashes(words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut words: Vec<OsString> = words.collect();
    if words.get(1).is_none_or(|verb| verb != "store") {
        return words;
    }
    let command = Flags::augment_args(Command::new("store"));
    let names: Vec<&str> = command
        .get_arguments()
        .flat_map(|arg| arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default()))
        .collect();
    for word in words.iter_mut().skip(2) {
        let Some(text) = word.to_str().and_then(|word| word.strip_prefix('-')) else { continue };
        let name = text.split_once('=').map_or(text, |(name, _)| name);
        if names.contains(&name) {
            *word = format!("--{text}").into();
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_dash_is_as_good_as_two() {
        let words = |line: &str| {
            let words = with_two_dashes(line.split(' ').map(OsString::from));
            words.iter().map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            words("balsa store -name a -pre-vote=false -wal-dir= --data-dir -x -h"),
            "balsa store --name a --pre-vote=false --wal-dir= --data-dir -x -h"
        );
        assert_eq!(
            words("balsa store -experimental-memory-mlock"),
            "balsa store --experimental-memory-mlock"
        );
        assert_eq!(words("balsa up -name a"), "balsa up -name a");
    }
}
