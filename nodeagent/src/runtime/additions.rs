//! Reads the operator's containerd settings from `conf.d`, and remembers the last ones that containerd started with.
//!
//! A mistake brings back the remembered settings as a whole. Skipping the bad file could change the default runtime or the
//! snapshotter under running pods. Every function blocks.

use std::io;
use std::path::PathBuf;

use serde_json::{Value, json};
use tracing::warn;

use super::containerd::{Config, Error};
use super::operator_file;
use crate::state_file;

/// In containerd's folder.
const ACCEPTED_FILE: &str = "accepted-conf.json";
/// The agent finds containerd and cleans up after it by these keys.
const RESERVED: [&str; 3] = ["/root", "/state", "/grpc/address"];

pub fn folder(config: &Config) -> PathBuf {
    config.folder.with_file_name("conf.d")
}

pub fn files(config: &Config) -> Result<Vec<PathBuf>, Error> {
    let path = folder(config);
    let mut files = operator_file::list(&path).map_err(|source| Error::Addition { path, source })?;
    files.retain(|path| path.extension().is_some_and(|it| it == "toml"));
    Ok(files)
}

/// Merges the files in name order.
pub fn read(config: &Config) -> Result<Value, Error> {
    let mut additions = json!({});
    for path in files(config)? {
        let addition = operator_file::toml(&path).and_then(|addition| check(addition, &additions["version"]));
        merge(&mut additions, addition.map_err(|source| Error::Addition { path, source })?);
    }
    Ok(additions)
}

/// Empty until containerd has started with some.
pub fn accepted(config: &Config) -> Value {
    let saved = state_file::read_io(&config.folder.join(ACCEPTED_FILE), "remove it");
    let saved = saved.inspect_err(|error| warn!(%error, "the last working settings of conf.d are lost"));
    saved.ok().flatten().unwrap_or_else(|| json!({}))
}

pub fn accept(config: &Config, additions: &Value) {
    if let Err(error) = state_file::write(&config.folder.join(ACCEPTED_FILE), additions) {
        warn!(%error, "after a mistake in conf.d, containerd would start with older settings than these");
    }
}

/// Tables are merged key by key. Any other value replaces the old one, also a list.
pub fn merge(old: &mut Value, new: Value) {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            new.into_iter().for_each(|(key, value)| merge(old.entry(key).or_insert(Value::Null), value));
        }
        (old, new) => *old = new,
    }
}

fn check(addition: Value, earlier_version: &Value) -> io::Result<Value> {
    let version = &addition["version"];
    let problem = if !matches!(version.as_u64(), Some(2 | 3)) {
        "it must begin with `version = 2`, or with `version = 3` for the format of containerd 2".to_owned()
    } else if !earlier_version.is_null() && version != earlier_version {
        format!("it has version {version}, but the files before it have version {earlier_version}")
    } else if let Some(key) = RESERVED.iter().find(|key| addition.pointer(key).is_some()) {
        format!("it sets `{}`, which follows from --root-dir", key[1..].replace('/', "."))
    } else {
        return Ok(addition);
    };
    Err(io::Error::other(problem))
}
