//! Validation of fields that shape a container's start: restart rules, environment files and the overridden host name.

use super::super::cursor::Cursor;
use super::super::names;
use super::container;

pub(super) fn validate(spec: Cursor) {
    for list in ["containers", "initContainers"] {
        spec.at(list).items().for_each(restart_rules);
    }
    container::visit(spec, |container| {
        for variable in container.at("env").items() {
            variable.at("valueFrom").at("fileKeyRef").if_set(|source| env_file(spec, source));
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

fn restart_rules(container: Cursor) {
    let (policy, rules) = (container.at("restartPolicy"), container.at("restartPolicyRules"));
    policy.optional_one_of(&["Always", "Never", "OnFailure"]);
    if !rules.is_empty() {
        policy.required_because("must specify restartPolicy when restart rules are used");
    }
    rules.list(20, |rule| {
        rule.at("action").one_of(&["Restart", "RestartAllContainers"]);
        let codes = rule.at("exitCodes");
        if codes.required_because("must be specified") {
            codes.at("operator").one_of(&["In", "NotIn"]);
            codes.at("values").at_most_items(255);
        }
    });
}

fn env_file(spec: Cursor, source: Cursor) {
    source.at("key").required_name(names::environment_variable);
    let (name, path, volumes) = (source.at("volumeName"), source.at("path"), spec.at("volumes"));
    if name.required() && !volumes.items().any(|it| it.text_of("name") == name.text() && it.has("emptyDir")) {
        name.invalid("referenced volume must be of type emptyDir");
    }
    if path.required() && path.text().split('/').any(|part| part == "..") {
        path.invalid("must not contain '..'");
    }
}
