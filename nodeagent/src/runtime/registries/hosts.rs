//! Turns mirrors and TLS settings into the `hosts.toml` files that containerd reads at each pull.

#![expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use balsa_base::atomic_file;
use toml::Value;

use super::endpoint::{ANY, Endpoint};
use super::file::{File, Tls};
use super::operator_hosts::{self, DEFAULT, OperatorHosts};
use crate::regular_file;
use crate::remove_tree::remove_tree;
use crate::runtime::containerd::{Config, Error};

/// Below containerd's folder. containerd takes the first root that has a folder for the registry, or a `_default`.
/// So the wildcard needs a root of its own, behind the operator's.
const FIRST_ROOT: &str = "hosts";
const LAST_ROOT: &str = "hosts-default";
/// containerd 1.6 ignores a file without this table.
const NO_MIRRORS: &str = "[host]\n";

/// The roots in which containerd looks for a registry's folder.
pub fn config_path(config: &Config) -> String {
    let [own, system] = operator_hosts::roots(config);
    let roots = [config.folder.join(FIRST_ROOT), own, system, config.folder.join(LAST_ROOT)];
    roots.map(|root| root.display().to_string()).join(":")
}

/// The texts by the name of their folder.
pub fn plan(file: &File) -> BTreeMap<String, String> {
    let has_default = of_registry(file, ANY) != NO_MIRRORS;
    let mut texts = BTreeMap::new();
    for registry in file.mirrors.keys().chain(file.hosts.keys()) {
        let text = of_registry(file, registry);
        // An empty file keeps the wildcard away from its registry, but it must not hide the operator's own.
        if text != NO_MIRRORS || (has_default && file.takes_wildcard(registry)) {
            texts.insert(registry.replace(ANY, DEFAULT), text);
        }
    }
    for endpoint in file.mirrors.values().filter(|it| !it.rewrites.is_empty()).flat_map(|it| &it.endpoints) {
        let text =
            format!("server = {}\n{}{NO_MIRRORS}", Value::from(endpoint.url()), of_endpoint(file, endpoint));
        texts.insert(endpoint.alias(), text);
    }
    texts
}

pub fn install(
    config: &Config,
    mut texts: BTreeMap<String, String>,
    operator: &OperatorHosts,
) -> Result<(), Error> {
    // In the last root, the operator's `_default` would hide the wildcard's mirrors.
    let last = if operator.has_default() { None } else { texts.remove_entry(DEFAULT) };
    for (root, texts) in [(LAST_ROOT, last.into_iter().collect()), (FIRST_ROOT, texts)] {
        let path = config.folder.join(root);
        write(&path, &texts).map_err(|source| Error::Prepare { path, source })?;
    }
    Ok(())
}

/// Makes `folder`, which only the agent writes, hold exactly these texts.
fn write(folder: &Path, texts: &BTreeMap<String, String>) -> io::Result<()> {
    for (name, text) in texts {
        let path = folder.join(name).join("hosts.toml");
        if !regular_file::has_content(&path, text.as_bytes()) {
            std::fs::create_dir_all(folder.join(name))?;
            atomic_file::write(&path, text.as_bytes(), atomic_file::PRIVATE)?;
        }
    }
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        if !texts.contains_key(&*entry.file_name().to_string_lossy()) {
            remove_tree(&entry.path())?;
        }
    }
    Ok(())
}

/// Built as text, because containerd tries the mirrors in the order of their tables.
fn of_registry(file: &File, registry: &str) -> String {
    let table = |endpoint: &Endpoint| {
        format!("[host.{}]\n{}", Value::from(endpoint.url()), of_endpoint(file, endpoint))
    };
    let mut endpoints = file.endpoints(registry);
    // containerd ends with the registry itself anyway.
    endpoints.pop_if(|last| last.is_default_of(registry));
    let mirrors: String = endpoints.into_iter().map(table).collect();
    of_tls(file.registry_tls(registry)) + if mirrors.is_empty() { NO_MIRRORS } else { &mirrors }
}

fn of_endpoint(file: &File, endpoint: &Endpoint) -> String {
    let tls = of_tls(file.endpoint_tls(&endpoint.host).filter(|_| endpoint.has_tls));
    format!("capabilities = [\"pull\", \"resolve\"]\noverride_path = true\n{tls}")
}

fn of_tls(tls: Option<&Tls>) -> String {
    let Some(tls) = tls else { return String::new() };
    let quoted = |path: &Path| Value::from(path.display().to_string());
    let ca = tls.ca_file.as_ref().map(|ca| format!("ca = {}\n", quoted(ca)));
    let pair = tls.cert_file.as_ref().zip(tls.key_file.as_ref());
    let client = pair.map(|(cert, key)| format!("client = [[{}, {}]]\n", quoted(cert), quoted(key)));
    let skip = tls.insecure_skip_verify.map(|skips| format!("skip_verify = {skips}\n"));
    [ca, client, skip].into_iter().flatten().collect()
}
