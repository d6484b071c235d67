//! Parses `registries.yaml`, in the format of k3s, and looks up the settings of a registry. No error quotes a password.

use std::collections::BTreeMap;
use std::path::PathBuf;

use balsa_wire::cri::AuthConfig;
use regex::Regex;
use serde::Deserialize;
use serde_json::json;

use super::endpoint::{ANY, Endpoint, registry_name};
use crate::pod::registry_auth;

/// Both maps are keyed by [`registry_name`].
#[derive(Default)]
pub struct File {
    pub mirrors: BTreeMap<String, Mirror>,
    pub hosts: BTreeMap<String, Host>,
}

pub struct Mirror {
    pub endpoints: Vec<Endpoint>,
    pub rewrites: Vec<(Regex, String)>,
}

pub struct Host {
    auth: Option<AuthConfig>,
    tls: Tls,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tls {
    pub ca_file: Option<PathBuf>,
    pub cert_file: Option<PathBuf>,
    pub key_file: Option<PathBuf>,
    pub insecure_skip_verify: Option<bool>,
}

/// Any value of the file may be left empty.
type Section<T> = Option<BTreeMap<String, Option<T>>>;

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    mirrors: Section<RawMirror>,
    configs: Section<RawHost>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawMirror {
    endpoint: Option<Vec<String>>,
    rewrite: Section<String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawHost {
    auth: Option<RawAuth>,
    tls: Option<Tls>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawAuth {
    username: Option<String>,
    password: Option<String>,
    auth: Option<String>,
    #[serde(alias = "identitytoken")]
    identity_token: Option<String>,
}

impl File {
    pub fn parse(text: &str) -> Result<Self, String> {
        // The further lines of an error show the file.
        let raw: Option<RawFile> = serde_saphyr::from_str(text)
            .map_err(|error| error.to_string().lines().next().unwrap_or_default().to_owned())?;
        let RawFile { mirrors, configs } = raw.unwrap_or_default();
        Ok(Self {
            mirrors: section("mirrors", mirrors, Mirror::new)?,
            hosts: section("configs", configs, Host::new)?,
        })
    }

    /// The mirrors in their order, without the registry itself.
    pub fn endpoints(&self, registry: &str) -> Vec<&Endpoint> {
        let listed = entry(&self.mirrors, registry).into_iter().flat_map(|mirror| &mirror.endpoints);
        listed.filter(|endpoint| !endpoint.is_default_of(registry)).collect()
    }

    /// The name of a repository on the mirrors, if a rule changes it.
    pub fn rewrite(&self, registry: &str, repository: &str) -> Option<String> {
        let rules = entry(&self.mirrors, registry)?.rewrites.iter();
        rules
            .map(|(pattern, new)| pattern.replace_all(repository, new).into_owned())
            .find(|new| new != repository)
    }

    pub fn tls(&self, host: &str) -> Option<&Tls> {
        entry(&self.hosts, registry_name(host)).map(|host| &host.tls)
    }

    /// Credentials that containerd sends to `host` alone.
    pub fn auth(&self, host: &str) -> Option<AuthConfig> {
        // A pod can name any server as its registry, so the wildcard's password is only for hosts that the file lists.
        let is_listed = self.mirrors.values().flat_map(|mirror| &mirror.endpoints).any(|it| it.host == host);
        let settings = self.hosts.get(registry_name(host)).or(self.hosts.get(ANY).filter(|_| is_listed))?;
        Some(AuthConfig { server_address: format!("https://{host}"), ..settings.auth.clone()? })
    }
}

impl Mirror {
    fn new(raw: RawMirror) -> Result<Self, String> {
        let mut mirror = Self { endpoints: Vec::new(), rewrites: Vec::new() };
        for text in raw.endpoint.iter().flatten() {
            let endpoint = Endpoint::parse(text).ok_or(
                "write each endpoint as https://HOST[:PORT][/PATH], and put credentials under configs",
            )?;
            // containerd ignores a file that has the same table twice.
            if !mirror.endpoints.contains(&endpoint) {
                mirror.endpoints.push(endpoint);
            }
        }
        for (pattern, new) in raw.rewrite.into_iter().flatten() {
            let pattern = Regex::new(&pattern).map_err(|error| format!("rewrite: {error}"))?;
            mirror.rewrites.push((pattern, new.unwrap_or_default()));
        }
        Ok(mirror)
    }
}

impl Host {
    fn new(raw: RawHost) -> Result<Self, String> {
        let mut tls = raw.tls.unwrap_or_default();
        for file in [&mut tls.ca_file, &mut tls.cert_file, &mut tls.key_file] {
            file.take_if(|path| path.as_os_str().is_empty());
            if let Some(path) = file.as_ref().filter(|path| path.is_relative()) {
                return Err(format!("give an absolute path for {}", path.display()));
            }
        }
        if tls.cert_file.is_some() != tls.key_file.is_some() {
            return Err("give both cert_file and key_file, or neither".to_owned());
        }
        let auth = raw.auth.map(|RawAuth { username, password, auth, identity_token }| {
            let entry = json!({ "username": username, "password": password, "auth": auth, "identitytoken": identity_token });
            registry_auth::auth(&entry).ok_or("auth.auth must be USER:PASSWORD in base64")
        });
        Ok(Self { auth: auth.transpose()?, tls })
    }
}

fn section<R: Default, T>(
    name: &str,
    raw: Section<R>,
    check: fn(R) -> Result<T, String>,
) -> Result<BTreeMap<String, T>, String> {
    let checked = raw.into_iter().flatten().map(|(key, value)| {
        let host = if key == ANY { Some(key) } else { Endpoint::parse(&key).map(|endpoint| endpoint.host) };
        let host = host.ok_or_else(|| format!("{name}: each key must be HOST[:PORT] or \"*\""))?;
        let value =
            check(value.unwrap_or_default()).map_err(|problem| format!("{name}: {host}: {problem}"))?;
        Ok((registry_name(&host).to_owned(), value))
    });
    checked.collect()
}

fn entry<'a, T>(section: &'a BTreeMap<String, T>, registry: &str) -> Option<&'a T> {
    section.get(registry).or(section.get(ANY))
}
