//! Finds the folders in `certs.d`, with which the operator configures registries in containerd's own format. It blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::runtime::containerd::{Config, Error};
use crate::runtime::operator_file;

/// The folder for all registries that have none of their own.
pub const DEFAULT: &str = "_default";

#[derive(Default)]
pub struct OperatorHosts {
    /// The path of each registry's `hosts.toml`. A folder may have only certificates instead.
    files: BTreeMap<String, PathBuf>,
}

pub fn roots(config: &Config) -> [PathBuf; 2] {
    [config.folder.with_file_name("certs.d"), "/etc/containerd/certs.d".into()]
}

impl OperatorHosts {
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    pub fn list(config: &Config) -> Result<Self, Error> {
        let mut files = BTreeMap::new();
        for path in roots(config) {
            let entries = operator_file::list(&path).map_err(|source| Error::Addition { path, source })?;
            for folder in entries.into_iter().filter(|entry| !entry.is_file()) {
                let name = folder.file_name().unwrap_or_default().to_string_lossy();
                files.entry(registry_of(&name)).or_insert_with(|| folder.join("hosts.toml"));
            }
        }
        Ok(Self { files })
    }

    pub fn registries(&self) -> BTreeSet<String> {
        self.files.keys().cloned().collect()
    }

    pub fn files(&self) -> impl Iterator<Item = (&String, &PathBuf)> {
        self.files.iter()
    }

    pub fn has_default(&self) -> bool {
        self.files.contains_key(DEFAULT)
    }

    /// Fails if the operator's file for `registry` is not TOML. containerd would only log that, and bypass the file's mirrors.
    /// `generated` has the files from `registries.yaml`, which hide the operator's.
    pub fn check_for(&self, registry: &str, generated: &BTreeMap<String, String>) -> Result<(), Error> {
        for name in [registry, DEFAULT] {
            match self.files.get(name) {
                _ if generated.contains_key(name) => break,
                Some(path) if operator_file::is_absent(path) => break,
                Some(path) => {
                    let checked = operator_file::toml(path).map(drop);
                    return checked.map_err(|source| Error::Addition { path: path.clone(), source });
                }
                None => {}
            }
        }
        Ok(())
    }
}

/// containerd also reads `HOST_PORT_` for `HOST:PORT`.
fn registry_of(folder: &str) -> String {
    match folder.strip_suffix('_').and_then(|name| name.rsplit_once('_')) {
        Some((host, port)) => format!("{host}:{port}"),
        None => folder.to_owned(),
    }
}
