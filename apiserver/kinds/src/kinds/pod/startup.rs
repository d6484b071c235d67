//! Validation of fields that shape a container's start: restart rules, environment files and the overridden host name.

use std::collections::BTreeMap;

use balsa_machinery::names;
use balsa_schema::error::FieldError;

use super::super::cursor::Cursor;
use super::container;

pub(super) fn validate(spec: Cursor) {
    spec.at("containers").items().for_each(|container| restart_rules(container, false));
    spec.at("initContainers").items().for_each(|container| restart_rules(container, true));
    let volumes = spec.at("volumes");
    let is_empty_dir =
        volumes.items().map(|volume| (volume.text_of("name"), volume.has("emptyDir"))).collect();
    container::visit(spec, |container| {
        for variable in container.at("env").items() {
            variable.at("valueFrom").at("fileKeyRef").if_set(|source| env_file(source, &is_empty_dir));
        }
    });
    spec.at("hostnameOverride").if_set(|name| {
        for other in ["setHostnameAsFQDN", "hostNetwork"] {
            if spec.at(other).is_true() {
                name.forbidden(&format!("may not be specified when {other} is true"));
            }
        }
        name.at_most_bytes(64);
        name.name(names::dns_subdomain);
    });
}

fn restart_rules(container: Cursor, is_init: bool) {
    let (policy, rules) = (container.at("restartPolicy"), container.at("restartPolicyRules"));
    policy.optional_one_of(&["Always", "Never", "OnFailure"]);
    if !rules.is_empty() && !policy.is_set() {
        policy.missing("must specify restartPolicy when restart rules are used");
        if is_init {
            return;
        }
    }
    rules.at_most_items(20);
    for rule in rules.items() {
        rule.at("action").one_of(&["Restart", "RestartAllContainers"]);
        let codes = rule.at("exitCodes");
        if codes.is_set() {
            codes.at("operator").one_of(&["In", "NotIn"]);
            codes.at("values").at_most_items(255);
        } else {
            codes.missing("must be specified");
        }
    }
}

fn env_file(source: Cursor, is_empty_dir: &BTreeMap<&str, bool>) {
    source.at("key").required_name(names::environment_variable);
    let (name, path) = (source.at("volumeName"), source.at("path"));
    name.required_name(names::dns_label);
    match is_empty_dir.get(name.text()) {
        None => name.report(FieldError::not_found(name.path(), name.text())),
        Some(false) => name.invalid("referenced volume must be of type emptyDir"),
        Some(true) => {}
    }
    if path.required() && path.text().split('/').any(|part| part == "..") {
        path.invalid("must not contain '..'");
    }
}
