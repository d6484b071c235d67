//! Fields whose feature gate is off are dropped from a write, as in stock, unless the stored object uses them already.
//! Unlike stock, the server warns the client about each.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use balsa_base::flags::kubernetes::{Features, Gate};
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
    ("preemptionPolicy", "PodGroupPreemptionPolicy"),
];

/// The parent, the name and the gate of a field.
type Gated = (&'static str, &'static str, &'static str);

const OF_CONTAINERS: &[Gated] = &[
    ("lifecycle", "stopSignal", "ContainerStopSignals"),
    ("lifecycle.postStart.httpGet", "protocol", "H2CContainerProbe"),
    ("lifecycle.preStop.httpGet", "protocol", "H2CContainerProbe"),
    ("livenessProbe.httpGet", "protocol", "H2CContainerProbe"),
    ("readinessProbe.httpGet", "protocol", "H2CContainerProbe"),
    ("startupProbe.httpGet", "protocol", "H2CContainerProbe"),
    ("livenessProbe.grpc", "mode", "GRPCContainerProbeTLS"),
    ("readinessProbe.grpc", "mode", "GRPCContainerProbeTLS"),
    ("startupProbe.grpc", "mode", "GRPCContainerProbeTLS"),
    ("volumeMounts[]", "bindMountOptions", "VolumeBindMountOptions"),
];

const FILE_OWNERS: &str = "AtomicWriteVolumeUserFields";
const OF_VOLUMES: &[Gated] = &[
    ("emptyDir", "mode", "EmptyDirVolumeMode"),
    ("configMap", "defaultUser", FILE_OWNERS),
    ("downwardAPI", "defaultUser", FILE_OWNERS),
    ("projected", "defaultUser", FILE_OWNERS),
    ("secret", "defaultUser", FILE_OWNERS),
    ("configMap.items[]", "user", FILE_OWNERS),
    ("downwardAPI.items[]", "user", FILE_OWNERS),
    ("secret.items[]", "user", FILE_OWNERS),
    ("projected.sources[].configMap.items[]", "user", FILE_OWNERS),
    ("projected.sources[].downwardAPI.items[]", "user", FILE_OWNERS),
    ("projected.sources[].secret.items[]", "user", FILE_OWNERS),
    ("projected.sources[].clusterTrustBundle", "user", FILE_OWNERS),
    ("projected.sources[].podCertificate", "user", FILE_OWNERS),
    ("projected.sources[].serviceAccountToken", "user", FILE_OWNERS),
];

/// The resource, parent and name of fields whose gate is on by default. `POD` is any pod spec, and `STATUSES` are those of containers.
const SWITCHED: &[(&str, &str, &str, Gate)] = &[
    (POD, "", "resources", Gate::PodLevelResources),
    (POD, ".containers[]", "restartPolicy", Gate::ContainerRestartRules),
    (POD, ".containers[]", "restartPolicyRules", Gate::ContainerRestartRules),
    (POD, ".initContainers[]", "restartPolicyRules", Gate::ContainerRestartRules),
    (POD, ".topologySpreadConstraints[]", "matchLabelKeys", Gate::MatchLabelKeysInPodTopologySpread),
    (STATUSES, "", "allocatedResourcesStatus", Gate::ResourceHealthStatus),
    (STATUSES, ".allocatedResourcesStatus[].resources[]", "message", Gate::ResourceHealthStatusMessage),
    ("pods", "status", "resources", Gate::PodLevelResize),
    ("pods", "status", "allocatedResources", Gate::PodLevelResize),
    ("csidrivers", "spec", "preventPodSchedulingIfMissing", Gate::VolumeLimitScaling),
    ("deployments", "status", "terminatingReplicas", Gate::TerminatingReplicas),
    ("nodes", "status.nodeInfo", "runningInUserNamespace", Gate::KubeletInUserNamespace),
    ("replicasets", "status", "terminatingReplicas", Gate::TerminatingReplicas),
    ("statefulsets", "spec.updateStrategy.rollingUpdate", "maxUnavailable", Gate::MaxUnavailableStatefulSet),
];
const POD: &str = "pod spec";
const STATUSES: &str = "container statuses";

pub fn drop_gated_fields(
    kind: &Kind,
    features: Features,
    new: &mut Value,
    old: Option<&Value>,
    warnings: &Warnings,
) {
    if kind.custom.is_some() {
        return;
    }
    // Every write of a pod comes here, and few have any of these fields.
    let nested = kind.pod_spec_path().map(|spec| nested_fields_in_use(new, spec)).unwrap_or_default();
    let mut drop = |at: &str, field: &str, gate: &str| {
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
    };
    nested.iter().for_each(|(at, field, gate)| drop(at, field, gate));
    each_gated_field(kind, features, drop);
}

/// The gated fields that the containers and volumes of a pod spec have.
fn nested_fields_in_use(object: &mut Value, spec: &str) -> BTreeSet<(String, &'static str, &'static str)> {
    let containers =
        ["containers[]", "initContainers[]", "ephemeralContainers[]"].map(|list| (list, OF_CONTAINERS));
    let mut found = BTreeSet::new();
    for (list, fields) in containers.into_iter().chain([("volumes[]", OF_VOLUMES)]) {
        each_mut(object, &format!("{spec}.{list}"), &mut |item| {
            for (at, field, gate) in fields {
                each_mut(item, at, &mut |place| {
                    found.extend(place.get(field).map(|_| (format!("{spec}.{list}.{at}"), *field, *gate)));
                });
            }
        });
    }
    found
}

/// `visit` gets the pattern of the field's parent, the field, and its gate.
fn each_gated_field(kind: &Kind, features: Features, mut visit: impl FnMut(&str, &str, &str)) {
    for (resource, at, field, gate) in SWITCHED.iter().filter(|(.., gate)| !features.is_on(*gate)) {
        let parents = match *resource {
            POD => kind.pod_spec_path().into_iter().collect(),
            STATUSES if kind.plural == "pods" => vec![
                "status.containerStatuses[]",
                "status.initContainerStatuses[]",
                "status.ephemeralContainerStatuses[]",
            ],
            plural if kind.plural == plural => vec![""],
            _ => Vec::new(),
        };
        parents.iter().for_each(|parent| visit(&format!("{parent}{at}"), field, gate.name()));
    }
    if let Some(at) = kind.pod_spec_path() {
        visit(at, "evictionResponders", "EvictionRequestAPI");
        if !features.is_on(Gate::GenericWorkload) {
            visit(at, "schedulingGroup", Gate::GenericWorkload.name());
        }
        let sources = || format!("{at}.volumes[].projected.sources[]");
        if !features.is_on(Gate::ClusterTrustBundleProjection) {
            visit(&sources(), "clusterTrustBundle", "ClusterTrustBundleProjection");
        }
        if !features.is_on(Gate::PodCertificateRequest) {
            visit(&sources(), "podCertificate", Gate::PodCertificateRequest.name());
        }
    }
    let taints = Gate::DraDeviceTaints;
    match kind.plural.as_str() {
        "pods" => {
            visit("status", "volumeHealth", "CSIVolumeHealth");
            visit("status", "nodeAllocatableResourceClaimStatuses", "DRANodeAllocatableResources");
            for at in [
                "status.containerStatuses[].volumeMounts[]",
                "status.initContainerStatuses[].volumeMounts[]",
                "status.ephemeralContainerStatuses[].volumeMounts[]",
            ] {
                visit(at, "volumeStatus", "ImageVolumeWithDigest");
            }
        }
        "persistentvolumeclaims" => visit("status", "healthStatus", "CSIVolumeHealth"),
        "csinodes" => visit("status", "storageHealth", "CSIVolumeHealth"),
        "jobs" => visit("spec", "scheduling", "WorkloadWithJob"),
        "cronjobs" => visit("spec.jobTemplate.spec", "scheduling", "WorkloadWithJob"),
        "resourcepoolstatusrequests" => {
            visit("spec", "defaultPartitionTypeAttribute", "DRAPartitionableDevicesType")
        }
        "leases" => {
            visit("spec", "strategy", "CoordinatedLeaderElection");
            visit("spec", "preferredHolder", "CoordinatedLeaderElection");
        }
        "nodes" => {
            visit("spec", "podPreemptionPolicy", "InPlacePodVerticalScalingSchedulerPreemption");
            visit("spec", "configSource", "DynamicKubeletConfig");
            visit("status", "config", "DynamicKubeletConfig");
        }
        "podgroups" => {
            visit("spec", "parentCompositePodGroupName", "CompositePodGroup");
            OF_POD_GROUPS.iter().for_each(|(field, gate)| visit("spec", field, gate));
            visit("status", "resourceClaimStatuses", "DRAWorkloadResourceClaims");
        }
        "workloads" => {
            visit("spec", "compositePodGroupTemplates", "CompositePodGroup");
            let at = "spec.podGroupTemplates[]";
            OF_POD_GROUPS.iter().for_each(|(field, gate)| visit(at, field, gate));
            visit(at, "disruptionMode", "WorkloadAwarePreemption");
        }
        "resourceslices" => {
            visit("spec", "partitionTypeAttribute", "DRAPartitionableDevicesType");
            visit("spec", "skipNodeOperations", "DRAOptionalNodeOperations");
            visit("spec.devices[].consumesCounters[]", "compatibilityGroups", "DRADeviceCompatibilityGroups");
            visit("spec.devices[]", "nodeAllocatableResources", "DRANodeAllocatableResources");
            for list in ["bools", "ints", "strings", "versions"] {
                visit("spec.devices[].attributes{}", list, "DRAListTypeAttributes");
            }
            if !features.is_on(taints) {
                visit("spec.devices[]", "taints", taints.name());
            }
        }
        plural @ ("resourceclaims" | "resourceclaimtemplates") => {
            visit("status.allocation.devices.results[]", "skipNodeOperations", "DRAOptionalNodeOperations");
            let spec = if plural == "resourceclaims" { "spec" } else { "spec.spec" };
            for request in ["exactly", "firstAvailable[]"] {
                let at = format!("{spec}.devices.requests[].{request}");
                visit(&at, "derivedAttributes", "DRADerivedAttributes");
                if !features.is_on(taints) {
                    visit(&at, "tolerations", taints.name());
                }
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
