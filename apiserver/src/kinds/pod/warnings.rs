//! Warnings about a valid pod or template that probably does not do what its author meant.

use std::collections::{BTreeMap, BTreeSet};

use super::annotations::{APP_ARMOR, POD_SECCOMP, SECCOMP};
use super::container;
use super::scheduling::{PREFERRED, REQUIRED, SIDES};
use crate::kinds::cursor::Cursor;
use crate::kinds::deprecated;

const NO_SYSCTLS: &str = r#"non-functional in v1.11+; use the "sysctls" field instead"#;
const NO_SECCOMP: &str = r#"non-functional in v1.27+; use the "seccompProfile" field instead"#;
const DEAD_ANNOTATIONS: &[(&str, &str)] = &[
    (
        "scheduler.alpha.kubernetes.io/critical-pod",
        r#"non-functional in v1.16+; use the "priorityClassName" field instead"#,
    ),
    ("security.alpha.kubernetes.io/sysctls", NO_SYSCTLS),
    ("security.alpha.kubernetes.io/unsafe-sysctls", NO_SYSCTLS),
];

/// Takes a pod or a template.
pub(in crate::kinds) fn warn(pod: Cursor) {
    let spec = pod.at("spec");
    placement(spec);
    if pod.has("metadata.annotations") {
        annotations(pod.at("metadata.annotations"), spec);
    }
    for volume in spec.at("volumes").items() {
        deprecated::volume_source(volume);
        volume
            .at("gitRepo")
            .if_set(|source| source.warn("deprecated in v1.11, and disabled by default in v1.33+"));
        deprecated::fractional_bytes(volume.at("ephemeral.volumeClaimTemplate.spec.resources"));
    }
    repeated(spec.at("hostAliases"), "ip");
    repeated(spec.at("imagePullSecrets"), "name");
    for secret in spec.at("imagePullSecrets").items().filter(|secret| secret.at("name").is_empty()) {
        secret.at("name").warn("invalid empty name \"\"");
    }
    let mut ports = BTreeMap::new();
    container::visit(spec, |container| {
        deprecated::fractional_bytes(container.at("resources"));
        hidden_variables(container.at("env"));
        container.at("ports").items().for_each(|port| repeated_port(port, &mut ports));
    });
    let grace = spec.at("terminationGracePeriodSeconds");
    if grace.int() < 0 {
        grace.warn("must be >= 0; negative values are invalid and will be treated as 1");
    }
}

fn placement(spec: Cursor) {
    for (label, entry) in spec.at("nodeSelector").entries() {
        deprecated::node_label(label).into_iter().for_each(|advice| entry.warn(advice));
    }
    let affinity = spec.at("affinity");
    let nodes = affinity.at("nodeAffinity");
    nodes.at(REQUIRED).at("nodeSelectorTerms").items().for_each(deprecated::node_term);
    nodes.at(PREFERRED).items().for_each(|preferred| deprecated::node_term(preferred.at("preference")));
    for constraint in spec.at("topologySpreadConstraints").items() {
        deprecated::node_label_key(constraint.at("topologyKey"));
        null_selector(constraint);
    }
    for side in SIDES.map(|side| affinity.at(side)) {
        side.at(REQUIRED).items().for_each(null_selector);
        side.at(PREFERRED).items().for_each(|preferred| null_selector(preferred.at("podAffinityTerm")));
    }
}

fn null_selector(term: Cursor) {
    if !term.has("labelSelector") {
        term.at("labelSelector").warn("a null labelSelector results in matching no pod");
    }
}

fn annotations(annotations: Cursor, spec: Cursor) {
    let warn_of = |key: &str, advice: &str| annotations.key(key).if_set(|annotation| annotation.warn(advice));
    DEAD_ANNOTATIONS.iter().for_each(|(key, advice)| warn_of(key, advice));
    if !spec.has("securityContext.seccompProfile") {
        warn_of(POD_SECCOMP, NO_SECCOMP);
    }
    container::visit(spec, |container| {
        let name = container.text_of("name");
        if !container.has("securityContext.seccompProfile") {
            warn_of(&format!("{SECCOMP}{name}"), NO_SECCOMP);
        }
        warn_of(
            &format!("{APP_ARMOR}{name}"),
            r#"deprecated since v1.30; use the "appArmorProfile" field instead"#,
        );
    });
}

fn repeated(list: Cursor, member: &str) {
    let mut seen = BTreeSet::new();
    for item in list.items().filter(|item| !seen.insert(item.text_of(member))) {
        item.at(member).warn(&format!("duplicate {member} {:?}", item.text_of(member)));
    }
}

/// A variable may extend its earlier value, as in `$(PATH):/opt`.
fn hidden_variables(variables: Cursor) {
    let mut seen = BTreeSet::new();
    for variable in variables.items().filter(|variable| !seen.insert(variable.text_of("name"))) {
        let (name, value) = (variable.text_of("name"), variable.text_of("value"));
        let earlier = format!("$({name})");
        if value == earlier || !value.contains(&earlier) {
            variable.warn(&format!(
                "hides previous definition of {name:?}, which may be dropped when using apply"
            ));
        }
    }
}

/// `first` has the path of the first port with each name, and of the first with each definition.
fn repeated_port(port: Cursor, first: &mut BTreeMap<String, String>) {
    let mut earlier = |key: String| {
        let path = port.path();
        Some(first.entry(key).or_insert_with(|| path.clone()).clone()).filter(|other| *other != path)
    };
    let definition =
        ["containerPort", "protocol", "hostIP", "hostPort"].map(|member| port.value[member].to_string());
    if let Some(other) = earlier(definition.join("/")) {
        port.warn(&format!("duplicate port definition with {other}"));
    }
    let name = port.text_of("name");
    if !name.is_empty()
        && let Some(other) = earlier(name.to_owned())
    {
        port.warn(&format!("duplicate port name {name:?} with {other}, services and probes that select ports by name will use {other}"));
    }
}
