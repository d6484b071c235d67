//! Reads `PodSecurityConfiguration`: the levels of namespaces without labels, and the exemptions.

use std::collections::BTreeSet;

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde::Deserialize;
use serde_json::Value;

use super::policy::Policy;

/// The privileged level and no exemptions, unless a file says otherwise.
#[derive(Clone, Debug, Default)]
pub struct PodSecurityConfig {
    pub(super) defaults: Policy,
    exemptions: Exemptions,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Exemptions {
    usernames: Vec<String>,
    namespaces: Vec<String>,
    runtime_classes: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Document {
    api_version: String,
    kind: String,
    #[serde(default)]
    defaults: Defaults,
    #[serde(default)]
    exemptions: Exemptions,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
struct Defaults {
    enforce: String,
    enforce_version: String,
    audit: String,
    audit_version: String,
    warn: String,
    warn_version: String,
}

const GROUP: &str = "pod-security.admission.config.k8s.io/";

impl PodSecurityConfig {
    /// All complaints, if there are any.
    pub fn parse(value: Value) -> Result<PodSecurityConfig, Vec<String>> {
        let document: Document = serde_json::from_value(value).map_err(|why| vec![why.to_string()])?;
        let Document { api_version, kind, defaults, exemptions } = document;
        let version = api_version.strip_prefix(GROUP).unwrap_or_default();
        if kind != "PodSecurityConfiguration" || !matches!(version, "v1" | "v1beta1" | "v1alpha1") {
            return Err(vec![format!("{api_version} {kind} is no PodSecurityConfiguration of {GROUP}v1")]);
        }
        let mut errors = Vec::new();
        let given = |mode: &str| {
            let value = match mode {
                "enforce" => &defaults.enforce,
                "enforce-version" => &defaults.enforce_version,
                "audit" => &defaults.audit,
                "audit-version" => &defaults.audit_version,
                "warn" => &defaults.warn,
                "warn-version" => &defaults.warn_version,
                _ => return None,
            };
            Some(value.as_str()).filter(|value| !value.is_empty())
        };
        let defaults =
            Policy::read(given, |mode| format!("defaults.{mode}"), &Policy::default(), &mut errors);
        check(&exemptions.namespaces, "namespaces", names::dns_label, &mut errors);
        check(&exemptions.runtime_classes, "runtimeClasses", names::dns_subdomain, &mut errors);
        let is_there = |name: &str| {
            if name.is_empty() { vec!["username must not be empty".to_owned()] } else { Vec::new() }
        };
        check(&exemptions.usernames, "usernames", is_there, &mut errors);
        if errors.is_empty() {
            Ok(PodSecurityConfig { defaults, exemptions })
        } else {
            Err(errors.iter().map(ToString::to_string).collect())
        }
    }

    pub fn exempts_user(&self, name: &str) -> bool {
        self.exemptions.usernames.iter().any(|known| known == name)
    }

    pub fn exempts_namespace(&self, name: &str) -> bool {
        self.exemptions.namespaces.iter().any(|known| known == name)
    }

    pub fn exempts_runtime_class(&self, name: &str) -> bool {
        self.exemptions.runtime_classes.iter().any(|known| known == name)
    }
}

fn check(
    names: &[String],
    list: &str,
    complaints: impl Fn(&str) -> Vec<String>,
    errors: &mut Vec<FieldError>,
) {
    let mut seen = BTreeSet::new();
    for (index, name) in names.iter().enumerate() {
        let place = format!("exemptions.{list}[{index}]");
        let found = complaints(name);
        if !found.is_empty() {
            errors.push(FieldError::invalid(place, name.clone(), found.join(", ")));
        } else if !seen.insert(name) {
            errors.push(FieldError::duplicate(place, name.clone()));
        }
    }
}
