//! Spells the settings of a file as words of a command line, and leaves out those that a stronger source has set.

use std::any::TypeId;
use std::collections::BTreeSet;
use std::ffi::OsString;

use balsa_base::flags::complaints;
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};
use serde_json::Value;

use super::{Layer, flag, given_values, key, runs_machine};

pub struct Words<'a> {
    program: &'a Command,
    verb: &'a Command,
    /// The [`subject`]s that are already set.
    settled: BTreeSet<String>,
    /// The arguments that the line has so far.
    present: Vec<&'a Arg>,
    words: Vec<OsString>,
}

impl<'a> Words<'a> {
    pub fn new(program: &'a Command, verb: &'a Command, given: &ArgMatches) -> Self {
        let subjects = |arg| given_values(given, arg).into_iter().map(move |value| subject(arg, &value));
        let settled = verb.get_arguments().flat_map(subjects).collect();
        let present = verb.get_arguments().filter(|arg| !given_values(given, arg).is_empty()).collect();
        Self { program, verb, settled, present, words: Vec::new() }
    }

    /// Layers must be added from the strongest to the weakest.
    pub fn add(&mut self, layer: Layer, mistakes: &mut Vec<String>) {
        let stronger = self.settled.clone();
        let stronger_args = self.present.clone();
        for (name, value) in layer {
            let Some(arg) = flag(self.verb, &name) else {
                // One file serves both: `up` skips the token that `join` has used.
                if !self
                    .program
                    .get_subcommands()
                    .any(|verb| runs_machine(verb) && flag(verb, &name).is_some())
                {
                    mistakes.push(format!(
                        "{name}: unknown key; the keys are the flags of balsa up --help, without --"
                    ));
                }
                continue;
            };
            let values = values(arg, &value).map_err(|why| mistakes.push(format!("{name}: {why}")));
            if stronger_args.iter().any(|other| conflict(self.verb, arg, other)) {
                continue;
            }
            let before = self.words.len();
            for value in values.iter().flatten().filter(|value| !stronger.contains(&subject(arg, value))) {
                self.settled.insert(subject(arg, value));
                self.words.extend(word(arg, value).map(OsString::from));
            }
            if self.words.len() > before {
                let rival = self.present.iter().find(|other| conflict(self.verb, arg, other));
                mistakes.extend(
                    rival.map(|rival| format!("{name}: it excludes the key {}; remove one", key(rival))),
                );
                self.present.push(arg);
            }
        }
    }

    pub fn finish(self) -> Vec<OsString> {
        self.words
    }
}

/// Whether the parser refuses a line that has both.
fn conflict(verb: &Command, one: &Arg, other: &Arg) -> bool {
    let excludes = |one: &Arg, other: &Arg| {
        !one.is_global_set()
            && verb.get_arg_conflicts_with(one).iter().any(|arg| arg.get_id() == other.get_id())
    };
    let is_choice = |group: &ArgGroup| {
        [one, other].iter().all(|arg| group.get_args().any(|id| id == arg.get_id()))
            && !group.clone().is_multiple()
    };
    one.get_id() != other.get_id()
        && (excludes(one, other) || excludes(other, one) || verb.get_groups().any(is_choice))
}

/// A flag is overruled as a whole, but `--apiserver-arg` and its siblings name by name.
fn subject(arg: &Arg, value: &str) -> String {
    let inner = value.trim_start_matches('-').split('=').next().filter(|_| key(arg).ends_with("-arg"));
    format!("{} {}", key(arg), inner.unwrap_or_default())
}

fn word(arg: &Arg, value: &str) -> Option<String> {
    match arg.get_long() {
        None => Some(value.to_owned()),
        Some(long) if arg.get_action().takes_values() => Some(format!("--{long}={value}")),
        Some(long) => (value == "true").then(|| format!("--{long}")),
    }
}

/// A list repeats a flag that can be repeated, and is joined by commas otherwise. A mapping is a list of `name=value`.
fn values(arg: &Arg, value: &Value) -> Result<Vec<String>, String> {
    let mut values = match value {
        Value::Null => Vec::new(),
        Value::Bool(_) if arg.get_value_parser().type_id() != TypeId::of::<bool>() => {
            return Err("YAML reads this value as true or false: put it in quotes".to_owned());
        }
        Value::Array(items) => items.iter().map(scalar).collect::<Result<_, _>>()?,
        Value::Object(pairs) => pairs
            .iter()
            .map(|(name, value)| scalar(value).map(|it| format!("{name}={it}")))
            .collect::<Result<_, _>>()?,
        _ => vec![scalar(value)?],
    };
    if values.len() > 1 && !matches!(arg.get_action(), ArgAction::Append) {
        values = vec![values.join(",")];
    }
    values.iter().try_for_each(|value| check(arg, value))?;
    Ok(values)
}

fn scalar(value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Bool(_) | Value::Number(_) => Ok(value.to_string()),
        _ => Err(format!("{value} is no single value: give text, a number, true or false")),
    }
}

/// Runs the flag's own parser, so that its complaint can name the file.
pub fn check(arg: &Arg, value: &str) -> Result<(), String> {
    let alone = Arg::new("it")
        .value_parser(arg.get_value_parser().clone())
        .value_delimiter(arg.get_value_delimiter());
    let parsed = Command::new("balsa").arg(alone).try_get_matches_from(["balsa", "--", value]);
    parsed.map(drop).map_err(|error| complaints::first_part(&error).replace(" for '[it]'", ""))
}
