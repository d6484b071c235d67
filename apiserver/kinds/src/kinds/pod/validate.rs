//! Validation of a pod's spec, whether in a pod or in a template.

use balsa_machinery::names;
use serde_json::Value;

use super::{
    annotations, container, ephemeral, mount, resources, scheduling, security, startup, sysctl, volume,
};
use crate::check::Errors;
use crate::kinds::cursor::{Cursor, judge_change};
use crate::kinds::{address, pod_group, selector};
use crate::metadata_rules;

pub(in crate::kinds) const UNSELECTED: &str = "`selector` does not match template `labels`";

pub(super) fn pod(pod: Cursor) {
    let (annotations, spec) = (pod.at("metadata.annotations"), pod.at("spec"));
    annotations::validate(annotations, spec);
    self::spec(spec, Some(pod.at("metadata.name").text()));
    volume::of_pod(pod);
    for list in ["containers", "initContainers"] {
        spec.at(list).items().for_each(container::trimmed_image);
    }
    if annotations.key(annotations::MIRROR).is_set() && !spec.at("resourceClaims").is_empty() {
        pod.at("[]").forbidden("static pods do not support resource claims");
    }
}

/// Returns what is wrong with a changed pod, and was not wrong before.
pub(super) fn changed_spec(new: &Value, old: &Value) -> Errors {
    judge_change(new, old, |new, _| pod(new))
}

pub(in crate::kinds) fn template(template: Cursor) {
    // Upstream reports labels and annotations without `metadata`.
    let (metadata, spec) = (&template.value["metadata"], template.at("spec"));
    let annotations = template.at("annotations").holding(&metadata["annotations"]);
    template
        .at("labels")
        .holding(&metadata["labels"])
        .check(|map, path, errors| metadata_rules::labels(map, "", path, errors));
    annotations.check(metadata_rules::annotations);
    annotations::validate(annotations, spec);
    self::spec(spec, None);
    annotations::match_fields(annotations, spec);
    spec.forbid_all(&["ephemeralContainers"], "ephemeral containers not allowed in pod template");
}

/// A controller must find the pods that it makes. An absent selector selects nothing; an invalid one is reported elsewhere.
pub(in crate::kinds) fn selected(template: Cursor, selector: &Value) {
    let labels = template.at("metadata.labels");
    if selector.is_null() || selector::is_valid(selector) && !selector::selects(selector, Some(labels.value))
    {
        labels.invalid(UNSELECTED);
    }
}

/// `pod_name` is None in a template.
fn spec(spec: Cursor, pod_name: Option<&str>) {
    let volumes = spec.at("volumes");
    let volumes = volume::all(&volumes, pod_name);
    container::all(spec);
    ephemeral::all(spec);
    spec.at("restartPolicy").optional_one_of(&["Always", "OnFailure", "Never"]);
    spec.at("dnsPolicy").optional_one_of(&["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"]);
    dns_config(spec);
    spec.at("nodeSelector").check(|map, path, errors| metadata_rules::labels(map, "", path, errors));
    referenced_names(spec);
    spec.at("activeDeadlineSeconds").within(1, i32::MAX.into());
    scheduling::validate(spec);
    spec.check(sysctl::validate);
    for alias in spec.at("hostAliases").items() {
        alias.at("ip").name(address::ip);
        alias.at("hostnames").items().for_each(|name| name.name(names::dns_subdomain));
    }
    mount::validate(spec, &volumes);
    resources::validate(spec);
    security::validate(spec);
    startup::validate(spec);

    spec.at("schedulingGroup").if_set(pod_group::membership);
    spec.at("readinessGates").items().for_each(|gate| gate.at("conditionType").name(names::qualified));
    if let Some(policy) = spec.get("preemptionPolicy").filter(Cursor::required) {
        policy.one_of(&["PreemptLowerPriority", "Never"]);
    }
}

fn referenced_names(spec: Cursor) {
    for field in ["serviceAccountName", "nodeName", "priorityClassName"] {
        spec.at(field).optional_name(names::dns_subdomain);
    }
    spec.at("runtimeClassName").if_set(|class| class.name(names::dns_subdomain));
    spec.at("hostname").optional_name(names::dns_label);
    spec.at("subdomain").optional_name(names::dns_label);
}

fn dns_config(spec: Cursor) {
    let config = spec.at("dnsConfig");
    if spec.text_of("dnsPolicy") != "None" || !config.at("nameservers").is_empty() {
        resolver(config);
    } else if config.is_set() {
        config.at("nameservers").missing("must provide at least one DNS nameserver when `dnsPolicy` is None");
    } else {
        config.missing("must provide `dnsConfig` when `dnsPolicy` is None");
    }
}

/// The bounds are those of `resolv.conf`.
fn resolver(config: Cursor) {
    let (servers, searches) = (config.at("nameservers"), config.at("searches"));
    if servers.len() > 3 {
        servers.invalid("must not have more than 3 nameservers");
    }
    servers.items().for_each(|server| server.name(address::ip));
    if searches.len() > 32 {
        searches.invalid("must not have more than 32 search paths");
    }
    if searches.items().map(|domain| domain.len() + 1).sum::<usize>() > 2048 + 1 {
        searches.invalid("must not have more than 2048 characters (including spaces) in the search list");
    }
    for domain in searches.items().filter(|domain| domain.text() != ".") {
        domain.name_as(domain.text().strip_suffix('.').unwrap_or(domain.text()), names::search_domain);
    }
    for option in config.at("options").items().filter(|option| option.at("name").is_empty()) {
        option.missing("must not be empty");
    }
}
