//! Reads single flags from a command line without parsing it: the line may be meant for another version.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use balsa_nodeagent::config_file::{self, Document};
use clap::Command;

use super::{CONFIG, DATA_DIR};

const DEFAULT_DATA_DIR: &str = "/var/lib/balsa";

/// The values of `--NAME VALUE` and `--NAME=VALUE`.
pub fn values<'a>(line: &'a [OsString], name: &str) -> Vec<&'a OsStr> {
    let flag = format!("--{name}");
    let (mut words, mut found) = (line.iter(), Vec::new());
    while let Some(word) = words.next() {
        match word.as_bytes().strip_prefix(flag.as_bytes()) {
            Some([]) => found.extend(words.next().map(OsString::as_os_str)),
            Some([b'=', value @ ..]) => found.push(OsStr::from_bytes(value)),
            // Its value may look like a flag.
            _ if word.as_bytes().starts_with(b"--") && word.as_bytes().ends_with(b"-arg") => {
                words.next();
            }
            _ => {}
        }
    }
    found
}

pub fn data_dir(line: &[OsString], documents: &[Document]) -> PathBuf {
    let configured = documents.iter().find_map(|document| document.get(DATA_DIR)?.as_str());
    values(line, DATA_DIR).pop().unwrap_or(OsStr::new(configured.unwrap_or(DEFAULT_DATA_DIR))).into()
}

/// The data directory on which the line acts. An unknown subcommand is taken to act on one.
pub fn machine_of(command: &Command, line: &[OsString], default_file: &Path) -> Option<PathBuf> {
    let name = line.get(1)?.to_str().filter(|name| !name.starts_with('-') && *name != "help")?;
    if !command.find_subcommand(name).is_none_or(acts_on_machine) {
        return None;
    }
    let named =
        values(line, "config").pop().map(OsStr::to_owned).or_else(|| std::env::var_os("BALSA_CONFIG"));
    let path = named.as_deref().map_or(default_file, Path::new);
    if !values(line, DATA_DIR).is_empty() || (named.is_none() && matches!(path.try_exists(), Ok(false))) {
        return Some(data_dir(line, &[]));
    }
    // A pipe can be read only once. The real parse reports a file that cannot be read.
    let documents = path.is_file().then(|| config_file::documents(path))?.ok()?;
    Some(data_dir(line, &documents))
}

fn acts_on_machine(verb: &Command) -> bool {
    verb.get_arguments().any(|arg| arg.get_id() == CONFIG) || verb.get_subcommands().any(acts_on_machine)
}
