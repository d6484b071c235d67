//! Warnings about a valid pod or template that probably does not do what its author meant.

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use serde_json::Value;

use super::annotations::{APP_ARMOR, POD_SECCOMP, SECCOMP, profile_of};
use super::scheduling::{PREFERRED, REQUIRED, SIDES};
use super::{container, overlap};
use crate::kinds::cursor::{Cursor, collect_warnings};
use crate::kinds::{address_warnings, deprecated};
use crate::limits;

/// Keeps the number of warnings linear.
const COMPARED_PORTS: usize = 4;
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

/// Takes a pod as the client sent it, before its AppArmor annotations are copied to fields. Only a new pod has no UID.
pub(super) fn of_request(pod: &Value) -> Vec<String> {
    if pod["metadata"]["annotations"].is_null() || !pod["metadata"]["uid"].is_null() {
        return Vec::new();
    }
    collect_warnings(pod, app_armor).take(limits::OBJECT_WARNINGS).collect()
}

pub(in crate::kinds) fn of_template(object: Cursor, template: Cursor) {
    warn(object, template);
    if template.has("metadata.annotations") {
        app_armor(template);
    }
}

/// `pod` is `object` itself, or the template in it.
pub(in crate::kinds) fn warn(object: Cursor, pod: Cursor) {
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
    overlap::warn(object, spec.at("volumes"));
    repeated(spec.at("hostAliases"), "ip");
    repeated(spec.at("imagePullSecrets"), "name");
    for secret in spec.at("imagePullSecrets").items().filter(|secret| secret.at("name").is_empty()) {
        secret.at("name").warn("invalid empty name \"\"");
    }
    deprecated::fractional_amounts(spec.at("overhead"));
    let mut ports = Ports::default();
    container::visit(spec, |container| {
        deprecated::fractional_bytes(container.at("resources"));
        hidden_variables(container.at("env"));
        container.at("ports").items().for_each(|port| ports.add(port));
    });
    let grace = spec.at("terminationGracePeriodSeconds");
    if grace.int() < 0 {
        grace.warn("must be >= 0; negative values are invalid and will be treated as 1");
    }
    spec.at("dnsConfig.nameservers").items().for_each(address_warnings::ip);
    address_warnings::listed(spec.at("hostAliases"));
}

fn placement(spec: Cursor) {
    for (label, entry) in spec.at("nodeSelector").entries() {
        deprecated::node_label(label).into_iter().for_each(|advice| entry.warn(advice));
    }
    let affinity = spec.at("affinity");
    let nodes = affinity.at("nodeAffinity");
    nodes.at(REQUIRED).at("nodeSelectorTerms").items().for_each(deprecated::node_term);
    nodes.at(PREFERRED).items().for_each(|preferred| preference(preferred.at("preference")));
    for constraint in spec.at("topologySpreadConstraints").items() {
        deprecated::node_label_key(constraint.at("topologyKey"));
        null_selector(constraint);
    }
    for side in SIDES.map(|side| affinity.at(side)) {
        side.at(REQUIRED).items().for_each(null_selector);
        side.at(PREFERRED).items().for_each(|preferred| null_selector(preferred.at("podAffinityTerm")));
    }
}

/// A term that is only preferred may name values that no label can have.
fn preference(term: Cursor) {
    deprecated::node_term(term);
    for expression in term.at("matchExpressions").items() {
        for value in expression.at("values").items() {
            names::label_value(value.text())
                .iter()
                .for_each(|why| value.warn(&format!("{} is invalid, {why}", value.text())));
        }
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
    });
}

/// An annotation that only repeats a field needs no warning.
fn app_armor(pod: Cursor) {
    let (annotations, spec) = (pod.at("metadata.annotations"), pod.at("spec"));
    let of_pod = spec.at("securityContext.appArmorProfile");
    container::visit(spec, |container| {
        let key = format!("{APP_ARMOR}{}", container.text_of("name"));
        let annotation = annotations.key(&key);
        let is_repeated = container.has("securityContext.appArmorProfile")
            || profile_of(annotation.text()).as_ref() == Some(of_pod.value);
        if annotation.is_set() && !is_repeated {
            annotation.warn(r#"deprecated since v1.30; use the "appArmorProfile" field instead"#);
        }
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

/// The path, host address and host port of a container port.
type PortDefinition = (String, String, i64);

/// The ports of a pod that have been looked at.
#[derive(Default)]
struct Ports {
    /// The path of the first port with each name.
    names: BTreeMap<String, String>,
    /// By number and protocol: the first [`COMPARED_PORTS`].
    definitions: BTreeMap<(i64, String), Vec<PortDefinition>>,
}

impl Ports {
    fn add(&mut self, port: Cursor) {
        let [name, protocol, host] = ["name", "protocol", "hostIP"].map(|member| port.text_of(member));
        let [number, host_port] = ["containerPort", "hostPort"].map(|member| port.at(member).int());
        if !host.is_empty() && host_port == 0 {
            port.warn(&format!(
                "hostIP set without hostPort: {{Name:{name} HostPort:0 ContainerPort:{number} Protocol:{protocol} HostIP:{host}}}"
            ));
        }
        let earlier = self.definitions.entry((number, protocol.to_owned())).or_default();
        for (other, other_host, other_port) in earlier.iter() {
            let word = match (host == other_host, host_port == *other_port) {
                (true, true) => "duplicate",
                _ if host_port == 0 || *other_port == 0 => "overlapping",
                (false, true) if host.is_empty() || other_host.is_empty() => "dangerously ambiguous",
                _ => continue,
            };
            port.warn(&format!("{word} port definition with {other}"));
        }
        if earlier.len() < COMPARED_PORTS {
            earlier.push((port.path(), host.to_owned(), host_port));
        }
        if let Some(other) = self.names.get(name) {
            port.warn(&format!("duplicate port name {name:?} with {other}, services and probes that select ports by name will use {other}"));
        } else if !name.is_empty() {
            self.names.insert(name.to_owned(), port.path());
        }
    }
}
