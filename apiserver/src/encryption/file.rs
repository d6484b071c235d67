//! Reads `EncryptionConfiguration`, with the stock server's complaints. No complaint repeats a secret.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::duration;
use balsa_schema::error::{FieldError, GroupResource};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::cipher::Algorithm;
use super::kms::{self, Kms};
use super::provider::{NamedKey, Provider};

/// A file that is valid.
pub struct Rules {
    pub providers: HashMap<GroupResource, Vec<Arc<Provider>>>,
    pub plugins: Vec<Arc<Kms>>,
    pub digest: [u8; 32],
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    api_version: String,
    kind: String,
    #[serde(default)]
    resources: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    #[serde(default)]
    resources: Vec<String>,
    #[serde(default)]
    providers: Vec<OneOf>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OneOf {
    aesgcm: Option<Keys>,
    aescbc: Option<Keys>,
    secretbox: Option<Keys>,
    identity: Option<IgnoredAny>,
    kms: Option<Plugin>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    #[serde(default)]
    keys: Vec<Key>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Key {
    #[serde(default)]
    name: String,
    #[serde(default)]
    secret: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Plugin {
    #[serde(default)]
    api_version: String,
    #[serde(default)]
    name: String,
    #[serde(default)]
    endpoint: String,
    timeout: Option<String>,
    cachesize: Option<i32>,
}

/// Stock value.
const PLUGIN_TIMEOUT: Duration = Duration::from_secs(3);

pub fn digest(text: &[u8]) -> [u8; 32] {
    Sha256::digest(text).into()
}

impl Rules {
    #[expect(clippy::disallowed_methods, reason = "runs before the server starts")]
    pub fn read(path: &Path) -> Result<Rules, String> {
        let text = std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        let rules = Rules::parse(&text);
        rules.map_err(|errors| format!("{}: {}", path.display(), errors.join(", ")))
    }

    pub fn parse(text: &[u8]) -> Result<Rules, Vec<String>> {
        // What the parser says may repeat the line, and with it a secret.
        let file: File = balsa_base::yaml::from_slice(text).map_err(|error| {
            let place =
                error.location().map_or_else(String::new, |place| format!(" (line {})", place.line()));
            vec![format!("it is no EncryptionConfiguration of apiserver.config.k8s.io/v1{place}")]
        })?;
        if file.api_version != "apiserver.config.k8s.io/v1" || file.kind != "EncryptionConfiguration" {
            return Err(vec!["it is no EncryptionConfiguration of apiserver.config.k8s.io/v1".to_owned()]);
        }
        let mut check = Check::default();
        let mut rules = Rules { providers: HashMap::new(), plugins: Vec::new(), digest: digest(text) };
        if file.resources.is_empty() {
            check.errors.push(FieldError::required("resources", "at least one resources is required"));
        }
        let mut masked = Vec::new();
        for (at, rule) in file.resources.into_iter().enumerate() {
            let place = format!("resources[{at}]");
            check.resources(&rule.resources, &format!("{place}.resources"));
            let providers = check.providers(rule.providers, &format!("{place}.providers"));
            rules.plugins.extend(providers.iter().filter_map(|provider| match &**provider {
                Provider::Kms(plugin) => Some(plugin.clone()),
                Provider::Identity | Provider::Keys { .. } => None,
            }));
            for resource in &rule.resources {
                let parsed = parse_resource(resource);
                let wildcards = [GroupResource::new(&parsed.group, "*"), GroupResource::new("*", "*")];
                let earlier = wildcards.iter().find(|wildcard| rules.providers.contains_key(*wildcard));
                match earlier {
                    Some(earlier) => {
                        let earlier =
                            if earlier.group.is_empty() { "*.".to_owned() } else { earlier.to_string() };
                        masked
                            .push(format!("resource \"{resource}\" is masked by earlier rule \"{earlier}\""));
                    }
                    // A resource that is named again has these providers as well.
                    None => rules.providers.entry(parsed).or_default().extend(providers.iter().cloned()),
                }
            }
        }
        let errors: Vec<String> = check.errors.iter().map(ToString::to_string).chain(masked).collect();
        if errors.is_empty() { Ok(rules) } else { Err(errors) }
    }
}

/// `secrets`, `deployments.apps`, `*.apps`, `*.` for the core group, `*.*`.
fn parse_resource(text: &str) -> GroupResource {
    let (resource, group) = text.split_once('.').unwrap_or((text, ""));
    GroupResource::new(group, resource)
}

#[derive(Default)]
struct Check {
    errors: Vec<FieldError>,
    plugin_names: BTreeSet<String>,
}

impl Check {
    fn resources(&mut self, resources: &[String], place: &str) {
        if resources.is_empty() {
            self.errors.push(FieldError::required(place, format!("at least one {place} is required")));
        }
        let parsed: Vec<GroupResource> = resources.iter().map(|resource| parse_resource(resource)).collect();
        let mut pairs = Vec::new();
        for (at, one) in parsed.iter().enumerate() {
            pairs.extend(parsed[at + 1..].iter().map(|other| (one, other)));
        }
        let is_all = |resource: &GroupResource| resource.group == "*" && resource.resource == "*";
        let overlaps = |(one, other): &(&GroupResource, &GroupResource)| {
            let shares_group = one.group == other.group && (one.resource == "*" || other.resource == "*");
            one != other && (is_all(one) || is_all(other) || shares_group)
        };
        if pairs.iter().any(|(one, other)| one == other) {
            let why = "the same resource cannot be specified multiple times";
            self.errors.push(FieldError::invalid(place, json!(resources), why));
        }
        if pairs.iter().any(overlaps) {
            let why = "using overlapping resources such as 'secrets' and '*.' in the same resource list is not allowed as \
                       they will be masked";
            self.errors.push(FieldError::invalid(place, json!(resources), why));
        }
        for (at, (resource, parsed)) in resources.iter().zip(&parsed).enumerate() {
            let why = match (resource.as_str(), parsed.group.as_str()) {
                (text, _) if text.to_lowercase() != text => {
                    "resource name should not contain capital letters"
                }
                ("*", _) => {
                    "use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources"
                }
                ("apiserveripinfo" | "serviceipallocations" | "servicenodeportallocations", _) => {
                    "resources which do not have REST API/s cannot be encrypted"
                }
                (_, "events.k8s.io") => {
                    "'*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use 'events' instead in the \
                     config file"
                }
                (_, "extensions") => "'extensions' group has been removed and cannot be used for encryption",
                (_, "*") if parsed.resource != "*" => {
                    "encrypting the same resource across groups is not supported"
                }
                _ => continue,
            };
            self.errors.push(FieldError::invalid(format!("{place}[{at}]"), resource.as_str(), why));
        }
    }

    fn providers(&mut self, providers: Vec<OneOf>, place: &str) -> Vec<Arc<Provider>> {
        if providers.is_empty() {
            self.errors.push(FieldError::required(place, format!("at least one {place} is required")));
        }
        let providers = providers.into_iter().enumerate();
        providers
            .filter_map(|(at, one)| self.provider(one, &format!("{place}[{at}]")).map(Arc::new))
            .collect()
    }

    fn provider(&mut self, one: OneOf, place: &str) -> Option<Provider> {
        let OneOf { aesgcm, aescbc, secretbox, identity, kms } = one;
        let identity = identity.map(|_| Provider::Identity);
        let found = [
            aesgcm.map(|keys| self.keys(Algorithm::AesGcm, keys, &format!("{place}.aesgcm.keys"))),
            aescbc.map(|keys| self.keys(Algorithm::AesCbc, keys, &format!("{place}.aescbc.keys"))),
            secretbox.map(|keys| self.keys(Algorithm::Secretbox, keys, &format!("{place}.secretbox.keys"))),
            identity.map(Some),
            kms.map(|plugin| self.plugin(plugin, &format!("{place}.kms"))),
        ];
        let mut found = found.into_iter().flatten();
        let why = match (found.next(), found.next()) {
            (Some(provider), None) => return provider,
            (None, _) => {
                "provider does not contain any of the expected providers: KMS, AESGCM, AESCBC, Secretbox, Identity"
            }
            (Some(_), Some(_)) => {
                "more than one provider specified in a single element, should split into different list elements"
            }
        };
        self.errors.push(FieldError::forbidden(place, why));
        None
    }

    fn keys(&mut self, algorithm: Algorithm, keys: Keys, place: &str) -> Option<Provider> {
        if keys.keys.is_empty() {
            self.errors.push(FieldError::required(place, "at least one keys is required"));
        }
        let keys = keys.keys.into_iter().enumerate();
        let keys = keys.filter_map(|(at, key)| self.key(algorithm, key, &format!("{place}[{at}]"))).collect();
        Some(Provider::Keys { algorithm, keys })
    }

    fn key(&mut self, algorithm: Algorithm, key: Key, place: &str) -> Option<NamedKey> {
        if key.name.is_empty() {
            let why = "name is a mandatory field for a key";
            self.errors.push(FieldError::required(format!("{place}.name"), why));
        }
        let field = format!("{place}.secret");
        if key.secret.is_empty() {
            self.errors.push(FieldError::required(field, "secret is a mandatory field for a key"));
            return None;
        }
        let Ok(secret) = balsa_schema::go_base64::decode(&key.secret) else {
            self.errors.push(FieldError::invalid(field, "REDACTED", "secrets must be base64 encoded"));
            return None;
        };
        let cipher = algorithm.cipher(&secret);
        if cipher.is_none() {
            let expected = if algorithm == Algorithm::Secretbox { "[32]" } else { "[16 24 32]" };
            let length = secret.len();
            let why =
                format!("secret is not of the expected length, got {length}, expected one of {expected}");
            self.errors.push(FieldError::invalid(field, "REDACTED", why));
        }
        Some(NamedKey { name: key.name, cipher: cipher? })
    }

    fn plugin(&mut self, plugin: Plugin, place: &str) -> Option<Provider> {
        let before = self.errors.len();
        let mut refuse = |field: &str, value: &str, why: String| {
            self.errors.push(FieldError::invalid(format!("{place}.{field}"), value, why))
        };
        match plugin.api_version.as_str() {
            "v2" => {}
            "" | "v1" => {
                let why = "KMS v1 is deprecated, and not supported here: use v2, and rewrite what v1 has encrypted before";
                refuse("apiVersion", "v1", why.to_owned());
            }
            other => {
                let why = format!("unsupported apiVersion {other} for KMS provider, only v2 is supported");
                refuse("apiVersion", other, why);
            }
        }
        if plugin.name.is_empty() {
            refuse("name", "", "name is a mandatory field for a provider".to_owned());
        }
        if plugin.name.contains(':') {
            let why = format!("invalid KMS provider name {}, must not contain ':'", plugin.name);
            refuse("name", &plugin.name, why);
        }
        if !self.plugin_names.insert(plugin.name.clone()) {
            let why = format!("duplicate KMS provider name {}, names must be unique", plugin.name);
            refuse("name", &plugin.name, why);
        }
        if plugin.cachesize.is_some() {
            refuse("cachesize", "", "cachesize is not supported in v2".to_owned());
        }
        let timeout = plugin.timeout.as_deref().map_or(Ok(PLUGIN_TIMEOUT), duration::parse);
        let timeout = timeout.ok().filter(|timeout| !timeout.is_zero());
        if timeout.is_none() {
            refuse(
                "timeout",
                &plugin.timeout.unwrap_or_default(),
                "timeout should be a positive value".to_owned(),
            );
        }
        let socket = kms::socket_of(&plugin.endpoint);
        if socket.is_none() {
            let why = "only unix is supported for KMS provider, as in unix:///run/kms.sock";
            refuse("endpoint", &plugin.endpoint, why.to_owned());
        }
        if self.errors.len() > before {
            return None;
        }
        Some(Provider::Kms(Arc::new(Kms::new(&plugin.name, &socket?, timeout?))))
    }
}
