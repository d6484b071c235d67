//! Validation of a pod's spec, whether in a pod or in a template.

use serde_json::Value;

use super::super::check::{Errors, named, one_of, range, ratchet, value_named};
use super::super::cursor::{Cursor, judge_at};
use super::super::network::ADDRESS;
use super::super::walk::{entries, items, join, text};
use super::super::{lifecycle, names, pod_group, selector};
use super::{container, mount, resources, scheduling, security, startup, sysctl, volume};
use crate::error::FieldError;

const RESTART_POLICIES: &[&str] = &["Always", "OnFailure", "Never"];
const DNS_POLICIES: &[&str] = &["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];

/// `spec` is at `path` (`spec`, `spec.template.spec`, …).
pub(super) fn spec(spec: &Value, path: &str, errors: &mut Errors) {
    errors.extend(judge_at(spec, path, |spec| volume::all(spec.at("volumes"))));
    container::all(spec, path, errors);
    one_of(spec, path, "restartPolicy", RESTART_POLICIES, errors);
    one_of(spec, path, "dnsPolicy", DNS_POLICIES, errors);
    dns_config(spec, path, errors);
    labels(spec, path, errors);
    named(spec, path, "serviceAccountName", names::dns_subdomain, errors);
    named(spec, path, "nodeName", names::dns_subdomain, errors);
    named(spec, path, "hostname", names::dns_label, errors);
    named(spec, path, "subdomain", names::dns_label, errors);
    named(spec, path, "priorityClassName", names::dns_subdomain, errors);
    named(spec, path, "runtimeClassName", names::dns_subdomain, errors);
    range(spec, path, "activeDeadlineSeconds", (1, i64::from(i32::MAX)), errors);
    scheduling::validate(spec, path, errors);
    sysctl::validate(spec, path, errors);
    host_aliases(spec, path, errors);
    errors.extend(judge_at(spec, path, |spec| {
        container::distinct_host_ports(spec.at("containers"));
        mount::validate(spec);
        resources::validate(spec);
        security::validate(spec);
        startup::validate(spec);
        resolver(spec.at("dnsConfig"));
        spec.at("schedulingGroup").if_set(pod_group::membership);
        spec.at("readinessGates").items().for_each(|gate| gate.at("conditionType").name(names::qualified));
        spec.at("preemptionPolicy").optional_one_of(&["PreemptLowerPriority", "Never"]);
    }));
}

/// Returns what is wrong with the spec of a changed pod, and was not wrong before.
pub(super) fn changed_spec(new: &Value, old: &Value) -> Errors {
    let (mut errors, mut stored) = (Vec::new(), Vec::new());
    spec(&new["spec"], "spec", &mut errors);
    spec(&old["spec"], "spec", &mut stored);
    ratchet(&mut errors, &stored);
    errors
}

/// The bounds are those of `resolv.conf`.
fn resolver(config: Cursor) {
    let (servers, searches) = (config.at("nameservers"), config.at("searches"));
    if servers.len() > 3 {
        servers.invalid("must not have more than 3 nameservers");
    }
    for server in servers.items().filter(|server| server.text().parse::<std::net::IpAddr>().is_err()) {
        server.invalid(ADDRESS);
    }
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

fn labels(spec: &Value, path: &str, errors: &mut Errors) {
    lifecycle::labels(spec, "/nodeSelector", &join(path, "nodeSelector"), errors);
}

fn dns_config(spec: &Value, path: &str, errors: &mut Errors) {
    if text(spec, "/dnsPolicy") != "None" {
        return;
    }
    if spec.get("dnsConfig").is_none() {
        let detail = "must provide `dnsConfig` when `dnsPolicy` is None";
        errors.push(FieldError::required(join(path, "dnsConfig"), detail));
    } else if items(spec, "/dnsConfig/nameservers").is_empty() {
        let detail = "must provide at least one DNS nameserver when `dnsPolicy` is None";
        errors.push(FieldError::required(join(path, "dnsConfig.nameservers"), detail));
    }
}

fn host_aliases(spec: &Value, path: &str, errors: &mut Errors) {
    for (index, alias) in items(spec, "/hostAliases").iter().enumerate() {
        let path = format!("{path}.hostAliases[{index}]");
        let address = text(alias, "/ip");
        if address.parse::<std::net::IpAddr>().is_err() {
            let detail = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
            errors.push(FieldError::invalid(join(&path, "ip"), address, detail));
        }
        for (index, name) in items(alias, "/hostnames").iter().filter_map(Value::as_str).enumerate() {
            value_named(name, &format!("{path}.hostnames[{index}]"), names::dns_subdomain, errors);
        }
    }
}

/// The rules of a template that its controller restarts forever.
pub(in super::super) struct TemplateRules {
    /// The kind, as its complaints name it.
    pub(in super::super) owner: &'static str,
    pub(in super::super) restart_policies: &'static [&'static str],
    /// Jobs may end by themselves, so only they may have a deadline.
    pub(in super::super) deadline: bool,
}

/// Checks `/spec/template` of a controller, and that `selector` selects what it makes.
pub(in super::super) fn template(
    owner: &Value,
    selector: Option<&Value>,
    rules: &TemplateRules,
    errors: &mut Errors,
) {
    let Some(template) = owner.pointer("/spec/template") else {
        return errors.push(FieldError::required("spec.template", ""));
    };
    let labels = template.pointer("/metadata/labels");
    if let Some(selector) = selector
        && !selector::is_empty(Some(selector))
        && !selector::selects(selector, labels)
    {
        errors.push(unselected(owner));
    }
    template_metadata(template, errors);
    let path = "spec.template.spec";
    spec(template.get("spec").unwrap_or(&Value::Null), path, errors);
    one_of(
        template.get("spec").unwrap_or(&Value::Null),
        path,
        "restartPolicy",
        rules.restart_policies,
        errors,
    );
    if !rules.deadline && template.pointer("/spec/activeDeadlineSeconds").is_some() {
        let detail = format!("activeDeadlineSeconds in {} is not Supported", rules.owner);
        errors.push(FieldError::forbidden(join(path, "activeDeadlineSeconds"), detail));
    }
}

fn template_metadata(template: &Value, errors: &mut Errors) {
    lifecycle::labels(template, "/metadata/labels", "spec.template.labels", errors);
    for (key, _) in entries(template, "/metadata/annotations") {
        value_named(&key.to_lowercase(), "spec.template.annotations", names::qualified, errors);
    }
}

/// The complaint about a controller that would not find its own pods.
pub(in super::super) fn unselected(owner: &Value) -> FieldError {
    let labels = owner.pointer("/spec/template/metadata/labels").cloned().unwrap_or(Value::Null);
    let detail = "`selector` does not match template `labels`";
    FieldError::invalid("spec.template.metadata.labels", labels, detail)
}

/// A pod template object that stands alone.
pub(in super::super) fn lone_template(template: &Value, path: &str, errors: &mut Errors) {
    spec(template.get("spec").unwrap_or(&Value::Null), &join(path, "spec"), errors);
}
