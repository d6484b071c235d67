//! Converts PodGroups and Workloads between `v1beta1` and `v1alpha2`, which is the stored version.

use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::convert::{rename, same_fields};
use super::{Conversion, Hooks};
use crate::walk::{child, each_mut, remove, set, set_absent};

pub(super) const CONVERSION: Conversion =
    Conversion { to_hub: to_alpha, from_hub: to_beta, ..same_fields("scheduling.k8s.io", "v1alpha2") };

pub(super) const HOOKS: Hooks = Hooks {
    default: |group| set_absent(child(group, "spec"), MODE, json!({"single": {}})),
    warnings: |group| super::pod_group::dropped_mode(group["spec"][MODE].get("all").is_some()),
    ..Hooks::NONE
};

const MODE: &str = "disruptionMode";
const ALPHA_CONDITION: &str = "PodGroupScheduled";
const BETA_CONDITION: &str = "PodGroupInitiallyScheduled";

fn to_alpha(object: &mut Value) {
    if let Some(mut reference) = remove(child(object, "spec"), "workloadRef") {
        rename(&mut reference, "templateName", "podGroupTemplateName");
        set(child(object, "spec"), "podGroupTemplateRef", json!({"workload": reference}));
    }
    convert_modes(object, |mode| json!(if mode["all"].is_null() { "Pod" } else { "PodGroup" }));
    rename_condition(object, BETA_CONDITION, ALPHA_CONDITION);
}

fn to_beta(object: &mut Value) {
    let reference = remove(child(object, "spec"), "podGroupTemplateRef");
    if let Some(mut reference) = reference.and_then(|mut reference| remove(&mut reference, "workload")) {
        rename(&mut reference, "podGroupTemplateName", "templateName");
        set(child(object, "spec"), "workloadRef", reference);
    }
    convert_modes(object, |mode| if mode == "PodGroup" { json!({"all": {}}) } else { json!({"single": {}}) });
    rename_condition(object, ALPHA_CONDITION, BETA_CONDITION);
}

fn convert_modes(object: &mut Value, convert: fn(&Value) -> Value) {
    for path in ["spec", "spec.podGroupTemplates[]"] {
        each_mut(object, path, &mut |group| {
            if let Some(mode) = group.get_mut(MODE) {
                *mode = convert(mode);
            }
        });
    }
}

fn rename_condition(group: &mut Value, from: &str, to: &str) {
    each_mut(group, "status.conditions[]", &mut |condition| {
        if condition["type"] == from {
            set(condition, "type", to);
        }
    });
}

/// Validation reports the field names of the stored version.
pub(super) fn rename_field(error: &mut FieldError) {
    let field = error
        .field
        .replace("TemplateRef.workload", "TemplateRef")
        .replace("podGroupTemplateRef", "workloadRef");
    error.field = field.replace("podGroupTemplateName", "templateName");
}
