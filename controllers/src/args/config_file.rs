//! `--config`: reads a KubeControllerManagerConfiguration, and lays the command line over it.
//!
//! Each field becomes its flag (`config_fields.rs`), so both are checked, refused and obeyed by the same code.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::Read;

use balsa_base::flags::Refused;
use balsa_base::flags::complaints::{self, first_part};
use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::flags::{CONFIG_FILE_ID, config_file};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use serde_json::{Map, Value};

use super::ControllersArgs;
use super::config_fields::{Field, flatten};
use super::refused::KubeControllerManager;
use crate::limits::CONFIG_FILE_BYTES;

const GROUP: &str = "kubecontrollermanager.config.k8s.io";

/// The path and the whole command line, if the flag is given. It must precede the fields that consume their flags.
#[derive(Clone, Debug)]
pub struct ConfigFile(Option<(String, ArgMatches)>);

impl ConfigFile {
    /// The arguments that file and command line give together; `None` without a file. An error names every wrong field.
    pub fn merged(&self) -> Result<Option<ControllersArgs>, Error> {
        let Some((path, line)) = &self.0 else { return Ok(None) };
        let merged = read(path).and_then(|document| merge(&document, line));
        merged.map(Some).map_err(|problem| Error::flag("config", format!("{path}: {problem}")))
    }
}

#[expect(clippy::disallowed_methods, reason = "runs before the controllers start")]
fn read(path: &str) -> Result<Map<String, Value>, String> {
    let mut text = String::new();
    let bytes = File::open(path).and_then(|file| file.take(CONFIG_FILE_BYTES + 1).read_to_string(&mut text));
    if bytes.map_err(|error| format!("cannot read it: {error}"))? as u64 > CONFIG_FILE_BYTES {
        return Err(format!("it is larger than {CONFIG_FILE_BYTES} bytes: check the path"));
    }
    let mut document: Map<String, Value> = balsa_base::yaml::from_str(&text)
        .map_err(|error| format!("it is not a YAML or JSON object: {error}"))?;
    // Stock's /configz wraps the configuration in its group's name.
    if let (1, Some(Value::Object(inner))) = (document.len(), document.get(GROUP)) {
        document = inner.clone();
    }
    for (field, wanted) in
        [("apiVersion", &*format!("{GROUP}/v1alpha1")), ("kind", "KubeControllerManagerConfiguration")]
    {
        if document.remove(field).is_none_or(|found| found != wanted) {
            return Err(format!("{field} must be {wanted}"));
        }
    }
    Ok(document)
}

fn merge(document: &Map<String, Value>, line: &ArgMatches) -> Result<ControllersArgs, String> {
    let mut command = ControllersArgs::augment_args(Command::new("controllers").no_binary_name(true));
    let is_given = |arg: &&Arg| {
        arg.get_id() != CONFIG_FILE_ID
            && line.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine)
    };
    let given: Vec<Arg> = command.get_arguments().filter(is_given).cloned().collect();
    let (mut words, mut problems, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (path, value) in flatten("", document) {
        let word =
            match Field::find(&path) {
                None => Err("there is no such field: compare with /configz of kube-controller-manager 1.36"
                    .to_owned()),
                Some(_) if !seen.insert(path.to_lowercase()) => {
                    Err("it is given twice: remove one spelling".to_owned())
                }
                Some(field) if given.iter().any(|arg| arg.get_long() == Some(field.flag)) => continue,
                Some(field) => field
                    .word(value)
                    .and_then(|word| word.map(|word| checked(&mut command, word)).transpose()),
            };
        match word {
            Ok(word) => words.extend(word),
            Err(problem) => problems.push(format!("{path}: {problem}")),
        }
    }
    if !problems.is_empty() {
        return Err(problems.join("\n"));
    }
    words.extend(given.iter().flat_map(|arg| words_of(arg, line)));
    complaints::parse(command, words).map_err(|error| first_part(&error))
}

/// Parses one flag alone, so that a mistake can be traced to its field.
fn checked(command: &mut Command, word: String) -> Result<OsString, String> {
    let matches = command.try_get_matches_from_mut([&word]);
    let accepted = matches.and_then(|matches| Refused::<KubeControllerManager>::from_arg_matches(&matches));
    accepted.map(|_| word.into()).map_err(|error| first_part(&error))
}

/// Spells a flag of the command line out again. Every flag has a long name and takes a value.
fn words_of(arg: &Arg, line: &ArgMatches) -> Vec<OsString> {
    let flag = OsString::from(format!("--{}", arg.get_long().expect("every flag has a long name")));
    let values = line.get_raw(arg.get_id().as_str()).into_iter().flatten();
    values.map(|value| [&flag, value].join(OsStr::new("="))).collect()
}

impl Args for ConfigFile {
    fn augment_args(command: Command) -> Command {
        let help = "KubeControllerManagerConfiguration file in YAML or JSON; flags override its fields";
        command.arg(Arg::new(CONFIG_FILE_ID).long("config").value_name("FILE").help(help))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ConfigFile {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(config_file(matches).map(|path| (path.clone(), matches.clone()))))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
