//! PodGroups, whose pods the scheduler places together, and Workloads, which hold templates for them. Their specs never change.
//!
//! Source: KEP-4671.

use balsa_machinery::names;
use serde_json::Value;

use super::cursor::{Cursor, judge};
use super::{Hooks, conditions, lifecycle};
use crate::check::{Errors, IMMUTABLE};
use crate::walk::{child, set, set_absent, text};

const TEMPLATES: usize = 8;
/// The other mode needs the feature gate `WorkloadAwarePreemption`.
const DISRUPTION_MODE: &str = "Pod";

pub(super) const HOOKS: Hooks = Hooks {
    default: |group| set_absent(child(group, "spec"), "disruptionMode", DISRUPTION_MODE),
    prepare_create: |group| set(child(group, "spec"), "disruptionMode", DISRUPTION_MODE),
    prepare_status: lifecycle::keep_metadata,
    validate: |group| {
        judge(group, |group| {
            group.at("spec.podGroupTemplateRef").if_set(template_reference);
            policy(group.at("spec.schedulingPolicy"));
        })
    },
    validate_update: unchanged_spec,
    validate_status: |new, _| judge(new, |new| conditions::validate(new.at("status.conditions"))),
    warnings: |group| dropped_mode(!matches!(text(group, "/spec/disruptionMode"), "" | DISRUPTION_MODE)),
    ..Hooks::NONE
};

pub(super) const WORKLOAD: Hooks = Hooks {
    validate: |workload| judge(workload, |workload| workload_spec(workload.at("spec"))),
    validate_update: unchanged_spec,
    ..Hooks::NONE
};

pub(super) fn dropped_mode(is_dropped: bool) -> Vec<String> {
    names::complain_if(
        is_dropped,
        "spec.disruptionMode is dropped: the feature gate WorkloadAwarePreemption is off",
    )
}

/// Checks `schedulingGroup` of a pod spec.
pub(super) fn membership(group: Cursor) {
    let name = group.at("podGroupName");
    if name.is_set() {
        name.name(names::dns_subdomain);
    } else {
        name.invalid("must specify one of: `podGroupName`");
    }
}

fn template_reference(reference: Cursor) {
    let Some(workload) = reference.get("workload") else {
        return reference.invalid_as("", "must specify one of: `workload`");
    };
    workload.at("workloadName").required_name(names::dns_subdomain);
    workload.at("podGroupTemplateName").required_name(names::dns_label);
}

fn policy(policy: Cursor) {
    match (policy.has("basic"), policy.has("gang")) {
        (false, false) => policy.invalid_as("", "must specify one of: `basic`, `gang`"),
        (true, true) => policy.invalid_as("{basic, gang}", "must specify exactly one of: `basic`, `gang`"),
        _ => {}
    }
    let count = policy.at("gang.minCount");
    if policy.has("gang") && count.int() == 0 {
        count.missing("");
    } else {
        count.at_least(1);
    }
}

fn workload_spec(spec: Cursor) {
    spec.at("controllerRef").if_set(|controller| {
        controller.at("apiGroup").optional_name(names::dns_subdomain);
        controller.at("kind").required_name(names::path_segment);
        controller.at("name").required_name(names::path_segment);
    });
    let templates = spec.at("podGroupTemplates");
    templates.required();
    templates.set(TEMPLATES, "name", |template| {
        template.at("name").required_name(names::dns_label);
        policy(template.at("schedulingPolicy"));
    });
}

/// Reports each member of the spec that is added, removed or changed.
fn unchanged_spec(new: &Value, old: &Value) -> Errors {
    judge(new, |new| {
        let spec = new.at("spec");
        let before = spec.holding(&old["spec"]);
        let removed = before.entries().filter(|(name, _)| spec.value.get(name).is_none());
        for (name, _) in spec.entries().chain(removed) {
            if spec.value[name] != before.value[name] {
                spec.at(name).invalid_as(Value::Null, IMMUTABLE);
            }
        }
    })
}
