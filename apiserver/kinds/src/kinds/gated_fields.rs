//! Fields whose feature gate is off are dropped from a write, as in stock, unless the stored object uses them already.
//! Unlike stock, the server warns the client about each.

use std::cell::LazyCell;

use balsa_base::flags::kubernetes::{Feature, Features};
use serde_json::Value;

use super::Kind;
use crate::walk::{each, each_mut, entries, remove};
use crate::warnings::Warnings;

/// Fields of pod groups and their templates, with gates that cannot be switched on here.
const OF_POD_GROUPS: &[(&str, &str)] = &[
    ("schedulingConstraints", "TopologyAwareWorkloadScheduling"),
    ("resourceClaims", "DRAWorkloadResourceClaims"),
    ("priorityClassName", "WorkloadAwarePreemption"),
    ("priority", "WorkloadAwarePreemption"),
];

pub fn drop_gated_fields(
    kind: &Kind,
    features: Features,
    new: &mut Value,
    old: Option<&Value>,
    warnings: &Warnings,
) {
    each_gated_field(kind, features, |at, field, gate| {
        let is_in_use = LazyCell::new(|| old.is_some_and(|old| uses(old, at, field)));
        each_mut(new, at, &mut |place| {
            if place.get(field).is_some() && !*is_in_use {
                remove(place, field);
                warnings.add(&format!("{at}.{field} is dropped: the feature gate {gate} is off"));
                if at.ends_with(".lifecycle") && entries(place, "").next().is_none() {
                    *place = Value::Null;
                }
            }
        });
        // A lifecycle that held nothing else goes too.
        if let Some(containers) = at.strip_suffix(".lifecycle") {
            each_mut(new, containers, &mut |container| {
                if container["lifecycle"].is_null() {
                    remove(container, "lifecycle");
                }
            });
        }
    });
}

/// `visit` gets the pattern of the field's parent, the field, and its gate.
fn each_gated_field(kind: &Kind, features: Features, mut visit: impl FnMut(&str, &str, &str)) {
    if kind.custom.is_some() {
        return;
    }
    if let Some(at) = kind.pod_spec_path().filter(|_| !features.has(Feature::GenericWorkload)) {
        visit(at, "schedulingGroup", Feature::GenericWorkload.name());
    }
    if let Some(at) = kind.pod_spec_path() {
        for list in ["containers", "initContainers", "ephemeralContainers"] {
            visit(&format!("{at}.{list}[].lifecycle"), "stopSignal", "ContainerStopSignals");
        }
        let sources = format!("{at}.volumes[].projected.sources[]");
        visit(&sources, "clusterTrustBundle", "ClusterTrustBundleProjection");
        if !features.has(Feature::PodCertificateRequest) {
            visit(&sources, "podCertificate", Feature::PodCertificateRequest.name());
        }
    }
    let taints = Feature::DraDeviceTaints;
    match kind.plural.as_str() {
        "pods" => {
            visit("status", "nodeAllocatableResourceClaimStatuses", "DRANodeAllocatableResources");
            for at in [
                "status.containerStatuses[].volumeMounts[]",
                "status.initContainerStatuses[].volumeMounts[]",
                "status.ephemeralContainerStatuses[].volumeMounts[]",
            ] {
                visit(at, "volumeStatus", "ImageVolumeWithDigest");
            }
        }
        "csidrivers" => visit("spec", "preventPodSchedulingIfMissing", "VolumeLimitScaling"),
        "leases" => {
            visit("spec", "strategy", "CoordinatedLeaderElection");
            visit("spec", "preferredHolder", "CoordinatedLeaderElection");
        }
        "nodes" => {
            visit("spec", "configSource", "DynamicKubeletConfig");
            visit("status", "config", "DynamicKubeletConfig");
        }
        "podgroups" => {
            OF_POD_GROUPS.iter().for_each(|(field, gate)| visit("spec", field, gate));
            visit("status", "resourceClaimStatuses", "DRAWorkloadResourceClaims");
        }
        "workloads" => {
            let at = "spec.podGroupTemplates[]";
            OF_POD_GROUPS.iter().for_each(|(field, gate)| visit(at, field, gate));
            visit(at, "disruptionMode", "WorkloadAwarePreemption");
        }
        "resourceslices" => {
            visit("spec.devices[]", "nodeAllocatableResourceMappings", "DRANodeAllocatableResources");
            for list in ["bools", "ints", "strings", "versions"] {
                visit("spec.devices[].attributes{}", list, "DRAListTypeAttributes");
            }
            if !features.has(taints) {
                visit("spec.devices[]", "taints", taints.name());
            }
        }
        plural @ ("resourceclaims" | "resourceclaimtemplates") if !features.has(taints) => {
            let spec = if plural == "resourceclaims" { "spec" } else { "spec.spec" };
            for request in ["exactly", "firstAvailable[]"] {
                visit(&format!("{spec}.devices.requests[].{request}"), "tolerations", taints.name());
            }
        }
        _ => {}
    }
}

fn uses(object: &Value, at: &str, field: &str) -> bool {
    let mut is_used = false;
    each(object, at, &mut |_, place| is_used |= !place[field].is_null());
    is_used
}
