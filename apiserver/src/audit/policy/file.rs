//! Reads `Policy` of audit.k8s.io/v1, with the stock server's complaints.

use std::collections::BTreeMap;
use std::path::Path;

use balsa_machinery::names::dns_subdomain;
use balsa_schema::error::FieldError;
use serde::Deserialize;
use serde_json::Value;

use super::{GroupResources, Level, Policy, Recording, Rule, Stage};

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PolicyFile {
    api_version: String,
    kind: String,
    #[serde(rename = "metadata")]
    _metadata: Value,
    rules: Vec<RuleFile>,
    omit_stages: Vec<String>,
    omit_managed_fields: bool,
    #[serde(flatten)]
    unknown: BTreeMap<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct RuleFile {
    level: String,
    users: Vec<String>,
    user_groups: Vec<String>,
    verbs: Vec<String>,
    resources: Vec<ResourcesFile>,
    namespaces: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    non_resource_urls: Vec<String>,
    omit_stages: Vec<String>,
    omit_managed_fields: Option<bool>,
    #[serde(flatten)]
    unknown: BTreeMap<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ResourcesFile {
    group: String,
    resources: Vec<String>,
    resource_names: Vec<String>,
    #[serde(flatten)]
    unknown: BTreeMap<String, Value>,
}

impl Policy {
    /// The error is one sentence for the person who starts the server.
    #[expect(clippy::disallowed_methods, reason = "runs before the server starts")]
    pub fn read(path: &Path) -> Result<Policy, String> {
        let text = std::fs::read_to_string(path)
            .map_err(|error| format!("failed to read file path {:?}: {error}", path.display().to_string()))?;
        Policy::parse(&text).map_err(|why| format!("{why}: from file {}", path.display()))
    }

    pub(super) fn parse(text: &str) -> Result<Policy, String> {
        let mut document: Value =
            balsa_base::yaml::from_str(text).map_err(|error| format!("failed decoding: {error}"))?;
        // An empty member in YAML is one that is not there.
        balsa_schema::patch::drop_nulls(&mut document);
        let file: PolicyFile =
            serde_json::from_value(document).map_err(|error| format!("failed decoding: {error}"))?;
        if file.api_version != "audit.k8s.io/v1" || file.kind != "Policy" {
            let (version, kind) = (&file.api_version, &file.kind);
            return Err(format!("{version:?}, Kind={kind} is no Policy of audit.k8s.io/v1"));
        }
        let unknown = file.unknown_fields();
        if !unknown.is_empty() {
            tracing::warn!(
                fields = unknown.join(", "),
                "the audit policy has unknown fields, which do nothing"
            );
        }
        let errors = file.errors();
        match errors.as_slice() {
            [] if file.rules.is_empty() => Err("loaded illegal policy with 0 rules".to_owned()),
            [] => Ok(file.compile()),
            [one] => Err(one.to_string()),
            many => {
                let texts: Vec<String> = many.iter().map(ToString::to_string).collect();
                Err(format!("[{}]", texts.join(", ")))
            }
        }
    }
}

impl PolicyFile {
    fn unknown_fields(&self) -> Vec<String> {
        let mut found: Vec<String> = self.unknown.keys().cloned().collect();
        for (at, rule) in self.rules.iter().enumerate() {
            let place = |name: &String| format!("rules[{at}].{name}");
            found.extend(rule.unknown.keys().map(place));
            let below = rule.resources.iter().flat_map(|resources| resources.unknown.keys());
            found.extend(below.map(|name| format!("rules[{at}].resources.{name}")));
        }
        found
    }

    fn errors(&self) -> Vec<FieldError> {
        let mut errors = stage_errors(&self.omit_stages, "omitStages");
        for (at, rule) in self.rules.iter().enumerate() {
            errors.extend(rule.errors(&format!("rules[{at}]")));
        }
        errors
    }

    fn compile(self) -> Policy {
        let PolicyFile { rules, omit_stages, omit_managed_fields, .. } = self;
        let compile = |rule: RuleFile| {
            let omitted = omit_stages.iter().chain(&rule.omit_stages);
            let recording = Recording {
                level: Level::parse(&rule.level).unwrap_or_default(),
                omitted_stages: omitted.filter_map(|name| Stage::parse(name)).collect(),
                omits_managed_fields: rule.omit_managed_fields.unwrap_or(omit_managed_fields),
            };
            let resources = rule.resources.into_iter().map(|one| GroupResources {
                group: one.group,
                resources: one.resources,
                names: one.resource_names,
            });
            Rule {
                recording,
                users: rule.users,
                groups: rule.user_groups,
                verbs: rule.verbs,
                resources: resources.collect(),
                namespaces: rule.namespaces,
                paths: rule.non_resource_urls,
            }
        };
        Policy { rules: rules.into_iter().map(compile).collect() }
    }
}

impl RuleFile {
    fn errors(&self, place: &str) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if self.level.is_empty() {
            errors.push(FieldError::required(format!("{place}.level"), ""));
        } else if Level::parse(&self.level).is_none() {
            let levels = Level::ALL.map(Level::name);
            errors.push(FieldError::not_supported(format!("{place}.level"), &*self.level, &levels));
        }
        let urls = format!("{place}.nonResourceURLs");
        for (at, url) in self.non_resource_urls.iter().enumerate().filter(|(_, url)| *url != "*") {
            let mut refuse = |why| errors.push(FieldError::invalid(format!("{urls}[{at}]"), &**url, why));
            if !url.starts_with('/') {
                refuse("non-resource URL rules must begin with a '/' character");
            }
            if url.find('*').is_some_and(|star| star + 1 < url.len()) {
                refuse("non-resource URL wildcards '*' must be the final character of the rule");
            }
        }
        for resources in &self.resources {
            let is_group = !resources.group.is_empty() && resources.group != "*";
            let complaints = if is_group { dns_subdomain(&resources.group) } else { Vec::new() };
            if !complaints.is_empty() {
                let field = format!("{place}.resources.group");
                errors.push(FieldError::invalid(field, &*resources.group, complaints.join(",")));
            }
            if !resources.resource_names.is_empty() && resources.resources.is_empty() {
                let why = "using resourceNames requires at least one resource";
                let field = format!("{place}.resources.resourceNames");
                errors.push(FieldError::invalid(field, resources.resource_names.clone(), why));
            }
        }
        errors.extend(stage_errors(&self.omit_stages, &format!("{place}.omitStages")));
        let names_resources = !self.resources.is_empty() || !self.namespaces.is_empty();
        if !self.non_resource_urls.is_empty() && names_resources {
            let why = "rules cannot apply to both regular resources and non-resource URLs";
            errors.push(FieldError::invalid(urls, self.non_resource_urls.clone(), why));
        }
        errors
    }
}

fn stage_errors(stages: &[String], place: &str) -> Vec<FieldError> {
    let unknown = stages.iter().enumerate().filter(|(_, stage)| Stage::parse(stage).is_none());
    let allowed = format!("allowed stages are {}", Stage::ALL.map(Stage::name).join(","));
    unknown
        .map(|(at, stage)| FieldError::invalid(format!("{place}[{at}]"), &**stage, allowed.as_str()))
        .collect()
}
