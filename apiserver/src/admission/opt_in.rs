//! Small plugins that run only if `--enable-admission-plugins` names them.

use std::collections::BTreeSet;

use balsa_kinds::walk::{child, each_mut, entries, items, set, text};
use balsa_machinery::quota::is_extended;
use balsa_schema::error::ApiError;
use serde_json::{Value, json};

use super::{AdmissionContext, Operation, PluginName};

pub(super) fn admit(ctx: &AdmissionContext<'_>, object: &mut Value, old: Option<&Value>) {
    let writes = matches!(ctx.operation, Operation::Create | Operation::Update);
    if !writes || !ctx.is("", "pods") || !ctx.subresource.is_empty() {
        return;
    }
    if ctx.config.is_enabled(PluginName::AlwaysPullImages) && old.is_none_or(|old| has_new_image(object, old))
    {
        always_pull(object);
    }
    if ctx.config.is_enabled(PluginName::ExtendedResourceToleration) {
        tolerate_devices(object);
    }
}

pub(super) fn validate(
    ctx: &AdmissionContext<'_>,
    object: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    let writes = matches!(ctx.operation, Operation::Create | Operation::Update);
    if !writes || !ctx.subresource.is_empty() {
        return Ok(());
    }
    if ctx.config.is_enabled(PluginName::DenyServiceExternalIPs) && ctx.is("", "services") {
        let before = old.map_or(&[][..], |old| items(old, "/spec/externalIPs"));
        let before: BTreeSet<_> = before.iter().map(Value::as_str).collect();
        if !items(object, "/spec/externalIPs").iter().all(|address| before.contains(&address.as_str())) {
            return Err(ctx.forbidden("Use of external IPs is denied by admission control"));
        }
    }
    if ctx.config.is_enabled(PluginName::LimitPodHardAntiAffinityTopology) && ctx.is("", "pods") {
        return check_anti_affinity(ctx, object);
    }
    Ok(())
}

const CONTAINERS: &[&str] = &["initContainers", "containers", "ephemeralContainers"];

fn images(pod: &Value) -> BTreeSet<&str> {
    let containers = CONTAINERS.iter().flat_map(|list| items(pod, &format!("/spec/{list}")));
    containers.map(|container| text(container, "/image")).collect()
}

fn has_new_image(pod: &Value, old: &Value) -> bool {
    !images(pod).is_subset(&images(old))
}

/// So that nobody runs an image that he may not pull only because it is on the node.
fn always_pull(pod: &mut Value) {
    for list in CONTAINERS {
        each_mut(pod, &format!("spec.{list}[]"), &mut |container| {
            set(container, "imagePullPolicy", "Always")
        });
    }
    each_mut(pod, "spec.volumes[].image", &mut |image| set(image, "pullPolicy", "Always"));
}

/// Nodes with devices may keep everybody else away by a taint with the name of the resource.
fn tolerate_devices(pod: &mut Value) {
    let containers =
        ["/spec/containers", "/spec/initContainers"].into_iter().flat_map(|list| items(pod, list));
    let asked = containers.flat_map(|container| entries(container, "/resources/requests"));
    let devices: BTreeSet<String> =
        asked.map(|(name, _)| name).filter(|name| is_extended(name)).cloned().collect();
    let mut tolerations = items(pod, "/spec/tolerations").to_vec();
    let present: BTreeSet<String> = tolerations.iter().map(Value::to_string).collect();
    for device in devices {
        let toleration = json!({"key": device, "operator": "Exists", "effect": "NoSchedule"});
        if !present.contains(&toleration.to_string()) {
            tolerations.push(toleration);
        }
    }
    if tolerations.len() > items(pod, "/spec/tolerations").len() {
        set(child(pod, "spec"), "tolerations", tolerations);
    }
}

fn check_anti_affinity(ctx: &AdmissionContext<'_>, pod: &Value) -> Result<(), ApiError> {
    const HOST: &str = "kubernetes.io/hostname";
    let terms = items(pod, "/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution");
    match terms.iter().map(|term| text(term, "/topologyKey")).find(|key| *key != HOST) {
        Some(key) => Err(ctx.forbidden(&format!(
            "affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey {key} but only key {HOST} is allowed"
        ))),
        None => Ok(()),
    }
}
