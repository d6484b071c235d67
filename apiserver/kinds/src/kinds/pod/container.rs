//! Validation of containers: names, images, ports, environment and resize policies.

use std::collections::BTreeSet;

use balsa_machinery::names;

use super::{downward, probe};
use crate::check::as_prefix;
use crate::kinds::cursor::Cursor;
use crate::kinds::network::PROTOCOLS;

pub(super) const PULL_POLICIES: &[&str] = &["Always", "IfNotPresent", "Never"];
const ENV_SOURCES: &[&str] =
    &["fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef"];
const MORE_THAN_ONE: &str = "may not have more than one field specified at a time";

/// Runs a rule on the containers of all three lists.
pub(super) fn visit(spec: Cursor, mut rule: impl FnMut(Cursor)) {
    for list in ["containers", "initContainers", "ephemeralContainers"] {
        spec.at(list).items().for_each(&mut rule);
    }
}

/// Checks the containers and the init containers of a pod spec.
pub(super) fn all(spec: Cursor) {
    let (containers, inits) = (spec.at("containers"), spec.at("initContainers"));
    containers.required();
    let mut seen = BTreeSet::new();
    for (container, is_init) in
        containers.items().map(|one| (one, false)).chain(inits.items().map(|one| (one, true)))
    {
        one(container, spec);
        let name = container.text_of("name");
        if seen.contains(name) {
            container.at("name").duplicate(name);
        } else if !is_init || !name.is_empty() {
            seen.insert(name);
        }
        if is_init && container.text_of("restartPolicy") != "Always" {
            runs_once(container);
        } else {
            probe::validate(container, spec.at("terminationGracePeriodSeconds"));
        }
    }
    let mut taken = BTreeSet::new();
    for container in containers.items() {
        host_ports(container, &mut taken, spec.at("hostNetwork").is_true());
    }
    // Init containers run one after the other, so they may use the same ports.
    inits.items().for_each(|container| host_ports(container, &mut BTreeSet::new(), false));
}

/// Checks what ephemeral containers have too.
pub(super) fn one(container: Cursor, spec: Cursor) {
    container.at("name").required_name(names::dns_label);
    container.at("image").required();
    container.at("imagePullPolicy").optional_one_of(PULL_POLICIES);
    container.at("terminationMessagePolicy").optional_one_of(&["File", "FallbackToLogsOnError"]);
    ports(container.at("ports"));
    container.at("env").items().for_each(variable);
    env_from(container.at("envFrom"));
    resize_policy(container.at("resizePolicy"), spec.text_of("restartPolicy"));
}

/// A template may hold a blank image, which admission fills in for the pod.
pub(super) fn trimmed_image(container: Cursor) {
    let image = container.at("image");
    if image.text().trim() != image.text() {
        image.invalid("must not have leading or trailing whitespace");
    }
}

fn ports(ports: Cursor) {
    let mut seen = BTreeSet::new();
    for port in ports.items() {
        let (name, number) = (port.text_of("name"), port.at("containerPort"));
        if !name.is_empty()
            && port.at("name").passes(|name| name.name(names::port_name))
            && !seen.insert(name)
        {
            port.at("name").duplicate(name);
        }
        if number.int() == 0 {
            number.missing("");
        } else {
            number.port();
        }
        if port.at("hostPort").int() != 0 {
            port.at("hostPort").port();
        }
        port.at("protocol").optional_one_of(PROTOCOLS);
    }
}

fn host_ports(container: Cursor, taken: &mut BTreeSet<String>, uses_host_network: bool) {
    for port in container.at("ports").items().filter(|port| port.at("hostPort").int() != 0) {
        let number = port.at("hostPort");
        let key = format!("{}/{}/{}", port.text_of("protocol"), port.text_of("hostIP"), number.int());
        if let Some(key) = taken.replace(key) {
            number.duplicate(key);
        }
        if uses_host_network && number.int() != port.at("containerPort").int() {
            number.invalid("must match `containerPort` when `hostNetwork` is true");
        }
    }
}

fn variable(variable: Cursor) {
    variable.at("name").required_name(names::environment_variable);
    let Some(source) = variable.get("valueFrom") else { return };
    source.at("fieldRef").if_set(|field| downward::field(field, downward::ENV_FIELDS));
    source.at("resourceFieldRef").if_set(downward::resource);
    for reference in ["configMapKeyRef", "secretKeyRef"].into_iter().filter_map(|kind| source.get(kind)) {
        reference.at("name").name(names::dns_subdomain);
        reference.at("key").required_name(names::config_key);
    }
    let detail = match ENV_SOURCES.iter().filter(|kind| source.has(kind)).count() {
        0 => {
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        }
        _ if !variable.at("value").is_empty() => "may not be specified when `value` is not empty",
        1 => return,
        _ => MORE_THAN_ONE,
    };
    source.invalid_as("", detail);
}

fn env_from(sources: Cursor) {
    for source in sources.items() {
        source.at("prefix").optional_name(names::environment_variable);
        let references = [source.get("configMapRef"), source.get("secretRef")];
        for reference in references.iter().flatten() {
            reference.at("name").required_name(|name| as_prefix(name, names::dns_subdomain));
        }
        match references {
            [None, None] => sources.invalid_as("", "must specify one of: `configMapRef` or `secretRef`"),
            [Some(_), Some(_)] => sources.invalid_as("", MORE_THAN_ONE),
            _ => {}
        }
    }
}

fn resize_policy(policies: Cursor, pod_restart_policy: &str) {
    let mut seen = BTreeSet::new();
    for policy in policies.items() {
        if !seen.insert(policy.text_of("resourceName")) {
            policy.duplicate(policy.text_of("resourceName"));
        }
        // Upstream reports both members on the list.
        for (member, allowed) in
            [("resourceName", ["cpu", "memory"]), ("restartPolicy", ["NotRequired", "RestartContainer"])]
        {
            let field = policies.holding(&policy.value[member]);
            if field.required() {
                field.one_of(&allowed);
            }
        }
        let restart = policy.text_of("restartPolicy");
        if pod_restart_policy == "Never" && restart != "NotRequired" {
            policies.invalid_as(restart, "must be 'NotRequired' when pod `restartPolicy` is 'Never'");
        }
    }
}

fn runs_once(init: Cursor) {
    let detail = "may not be set for init containers without restartPolicy=Always";
    init.forbid_all(&["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"], detail);
    for policy in
        init.at("resizePolicy").items().filter(|policy| policy.text_of("restartPolicy") == "RestartContainer")
    {
        policy
            .at("restartPolicy")
            .invalid("must not be set to 'RestartContainer' for non-sidecar initContainers");
    }
}
