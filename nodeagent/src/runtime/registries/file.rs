//! Parses `registries.yaml`, in the format of k3s, and looks up the settings of a registry.
//!
//! No error quotes text that the parser could not place: it may be the tail of a password that lacks its quotes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use balsa_wire::cri::AuthConfig;
use regex::Regex;
use serde::Deserialize;
use serde_json::json;

use super::endpoint::{ANY, Endpoint, default_host, registry_name};
use crate::pod::registry_auth;

/// Both maps are keyed by [`registry_name`].
#[derive(Default)]
pub struct File {
    pub mirrors: BTreeMap<String, Mirror>,
    pub hosts: BTreeMap<String, Host>,
    /// The registries that have the operator's own folder in `certs.d`.
    without_wildcard: BTreeSet<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Mistake(String);

pub struct Mirror {
    pub endpoints: Vec<Endpoint>,
    pub rewrites: Vec<(Regex, String)>,
}

#[derive(Default)]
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
    /// The older form of `configs.HOST.auth`.
    auths: Section<RawAuth>,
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

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawAuth {
    username: Option<String>,
    password: Option<String>,
    auth: Option<String>,
    #[serde(alias = "identitytoken")]
    identity_token: Option<String>,
}

impl File {
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        let raw: Option<RawFile> =
            balsa_base::yaml::from_str(text).map_err(|error| Mistake::of_yaml(&error))?;
        let RawFile { mirrors, configs, auths } = raw.unwrap_or_default();
        let mirrors = section("mirrors", mirrors, Mirror::new)?;
        let mut hosts = section("configs", configs, Host::new)?;
        for (name, auth) in section("auths", auths, credentials)? {
            hosts.entry(name).or_default().auth.get_or_insert(auth);
        }
        Ok(Self { mirrors, hosts, without_wildcard: BTreeSet::new() })
    }

    /// Keeps the wildcard's entries away from these registries, whose specific settings are elsewhere.
    pub fn yielding_to(self, registries: BTreeSet<String>) -> Self {
        Self { without_wildcard: registries, ..self }
    }

    pub fn takes_wildcard(&self, registry: &str) -> bool {
        !self.without_wildcard.contains(registry)
    }

    /// In their order. The registry itself may be among them.
    pub fn endpoints(&self, registry: &str) -> Vec<&Endpoint> {
        self.entry(&self.mirrors, registry).into_iter().flat_map(|mirror| &mirror.endpoints).collect()
    }

    /// The name of a repository on the endpoints, if a rule changes it.
    pub fn rewrite(&self, registry: &str, repository: &str) -> Option<String> {
        let rules = self.entry(&self.mirrors, registry)?.rewrites.iter();
        rules
            .map(|(pattern, new)| pattern.replace_all(repository, new).into_owned())
            .find(|new| new != repository)
    }

    pub fn registry_tls(&self, registry: &str) -> Option<&Tls> {
        self.entry(&self.hosts, registry).map(|host| &host.tls)
    }

    pub fn endpoint_tls(&self, host: &str) -> Option<&Tls> {
        self.hosts.get(registry_name(host)).or(self.hosts.get(ANY)).map(|host| &host.tls)
    }

    /// The certificates and keys, each with its host.
    pub fn tls_files(&self) -> impl Iterator<Item = (&String, &PathBuf)> {
        self.hosts.iter().flat_map(|(name, Host { tls, .. })| {
            [&tls.ca_file, &tls.cert_file, &tls.key_file].into_iter().flatten().map(move |path| (name, path))
        })
    }

    /// Credentials that containerd sends to `host` alone.
    pub fn auth(&self, host: &str) -> Option<AuthConfig> {
        // A pod can name any server as its registry, so the wildcard's password is only for hosts that the file lists.
        let is_listed = self.mirrors.values().flat_map(|mirror| &mirror.endpoints).any(|it| it.host == host);
        let settings = self.hosts.get(registry_name(host)).or(self.hosts.get(ANY).filter(|_| is_listed))?;
        Some(AuthConfig { server_address: format!("https://{host}"), ..settings.auth.clone()? })
    }

    fn entry<'a, T>(&self, section: &'a BTreeMap<String, T>, registry: &str) -> Option<&'a T> {
        section.get(registry).or(section.get(ANY).filter(|_| self.takes_wildcard(registry)))
    }
}

impl Mistake {
    fn new(text: &str) -> Self {
        Self(text.to_owned())
    }

    fn of_yaml(error: &serde_saphyr::Error) -> Self {
        use serde_saphyr::Error::{DuplicateMappingKey, SerdeUnknownField};
        const QUOTES: &str = "put a password in single quotes";
        let place = error.location().map_or("the file".to_owned(), |at| format!("line {}", at.line()));
        Self(match error.without_snippet() {
            SerdeUnknownField { expected, .. } if expected.contains(&"password") => {
                format!("{place} has an unknown key; expected one of {}; {QUOTES}", expected.join(", "))
            }
            SerdeUnknownField { expected, .. } => {
                format!("{place} has an unknown key; expected one of {}", expected.join(", "))
            }
            DuplicateMappingKey { .. } => format!("{place} repeats a key"),
            _ => format!(
                "{place} is not valid YAML, or has a value of the wrong type; check the indentation, and {QUOTES}"
            ),
        })
    }
}

impl Mirror {
    fn new(raw: RawMirror) -> Result<Self, Mistake> {
        let mut mirror = Self { endpoints: Vec::new(), rewrites: Vec::new() };
        for text in raw.endpoint.iter().flatten() {
            let mut endpoint = Endpoint::parse(text).ok_or_else(|| {
                Mistake::new(
                    "write each endpoint as https://HOST[:PORT][/PATH], and put credentials under configs",
                )
            })?;
            endpoint.host = default_host(registry_name(&endpoint.host)).to_owned();
            // containerd ignores a file that has the same table twice.
            if !mirror.endpoints.contains(&endpoint) {
                mirror.endpoints.push(endpoint);
            }
        }
        for (pattern, new) in raw.rewrite.into_iter().flatten() {
            let invalid = |_| Mistake(format!("rewrite: {pattern:?} is not a valid regular expression"));
            mirror.rewrites.push((Regex::new(&pattern).map_err(invalid)?, new.unwrap_or_default()));
        }
        Ok(mirror)
    }
}

impl Host {
    fn new(raw: RawHost) -> Result<Self, Mistake> {
        let mut tls = raw.tls.unwrap_or_default();
        for file in [&mut tls.ca_file, &mut tls.cert_file, &mut tls.key_file] {
            file.take_if(|path| path.as_os_str().is_empty());
            // The value may be a key that was pasted in the place of its path.
            if file.as_ref().is_some_and(|path| path.is_relative()) {
                return Err(Mistake::new("give absolute paths in ca_file, cert_file and key_file"));
            }
        }
        if tls.cert_file.is_some() != tls.key_file.is_some() {
            return Err(Mistake::new("give both cert_file and key_file, or neither"));
        }
        Ok(Self { auth: raw.auth.map(credentials).transpose()?, tls })
    }
}

fn credentials(RawAuth { username, password, auth, identity_token }: RawAuth) -> Result<AuthConfig, Mistake> {
    let entry =
        json!({ "username": username, "password": password, "auth": auth, "identitytoken": identity_token });
    registry_auth::auth(&entry).ok_or_else(|| Mistake::new("auth must be USER:PASSWORD in base64"))
}

fn section<R: Default, T>(
    name: &str,
    raw: Section<R>,
    check: fn(R) -> Result<T, Mistake>,
) -> Result<BTreeMap<String, T>, Mistake> {
    let checked = raw.into_iter().flatten().map(|(key, value)| {
        let host = if key == ANY { Some(key) } else { Endpoint::parse(&key).map(|endpoint| endpoint.host) };
        let host = host.ok_or_else(|| Mistake(format!("{name}: each key must be HOST[:PORT] or \"*\"")))?;
        let value = check(value.unwrap_or_default());
        let value = value.map_err(|mistake| Mistake(format!("{name}: {host}: {mistake}")))?;
        Ok((registry_name(&host).to_owned(), value))
    });
    checked.collect()
}
